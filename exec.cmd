@rem The npm scripts start with `exec`, so that a signal to npm reaches them. cmd.exe has no such command, and finds this file.
@%*
