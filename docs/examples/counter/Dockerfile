FROM docker.io/library/node:24-trixie-slim
COPY server.mjs /
USER 1000
CMD ["node", "/server.mjs"]
