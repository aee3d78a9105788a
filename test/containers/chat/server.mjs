// As with socket.io, a session begins with a request, and its WebSocket must reach the same pod.
import { createHash, randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { hostname } from 'node:os';

const sessions = new Set();
const PAGE = `<!doctype html><link rel="icon" href="data:,"><h1>Connecting</h1><script type="module">
  const api = '${process.env.API_URL}/api';
  const init = { method: 'POST', credentials: 'include', headers: { 'content-type': 'application/json' }, body: '{}' };
  const session = await (await fetch(api + '/sessions', init)).text();
  new WebSocket(api + '/socket?' + session).onmessage = ({ data }) => (document.querySelector('h1').textContent = data);
</script>`;

const server = createServer(({ url, headers: { origin } }, response) => {
  if (url === '/') return response.writeHead(200, { 'content-type': 'text/html' }).end(PAGE);
  if (url !== '/sessions') return response.writeHead(404).end();
  const session = randomUUID();
  sessions.add(`/socket?${session}`);
  response
    .writeHead(200, { 'access-control-allow-origin': origin, 'access-control-allow-credentials': 'true' })
    .end(session);
});

server.on('upgrade', ({ url, headers }, socket) => {
  const accept = createHash('sha1')
    .update(`${headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`)
    .digest('base64');
  const message = sessions.has(url) ? `Served by ${hostname()}` : 'Served without its session';
  socket.on('error', () => socket.destroy());
  socket.write(
    `HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
  );
  socket.write(Buffer.from([0x81, message.length, ...Buffer.from(message)]));
});
server.listen(8080);
