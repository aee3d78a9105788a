text: hello
service: true
