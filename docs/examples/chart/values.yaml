message: Hello
ingress:
  className: nginx
  host: hello.example.com
