image: counter:dev
