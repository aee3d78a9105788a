// A device plugin that runs in a node, and gives out one CDI device.
import { mkdirSync, writeFileSync } from 'node:fs';
import { connect as connectHttp2, createServer } from 'node:http2';
import { connect } from 'node:net';

const FOLDER = '/var/lib/kubelet/device-plugins';
/** A protobuf field of fewer than 128 bytes. */
const field = (number, ...parts) => {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.of(number * 8 + 2, content.length), content]);
};
const frame = (...fields) => {
  const message = Buffer.concat(fields);
  return Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]);
};

const containerEdits = { deviceNodes: [{ path: '/dev/widget', hostPath: '/dev/zero' }] };
mkdirSync('/run/cdi', { recursive: true });
writeFileSync(
  '/run/cdi/widget.json',
  JSON.stringify({ cdiVersion: '0.6.0', kind: 'example.com/widget', devices: [{ name: 'one', containerEdits }] }),
);

const server = createServer().on('stream', (stream, { ':path': path }) => {
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 })).resume();
  if (path.endsWith('/ListAndWatch')) stream.write(frame(field(1, field(1, 'one'), field(2, 'Healthy'))));
  else stream.end(path.endsWith('/Allocate') ? frame(field(1, field(5, field(1, 'example.com/widget=one')))) : frame());
});
server.listen(`${FOLDER}/widget.sock`, () => {
  connectHttp2('http://localhost', { createConnection: () => connect(`${FOLDER}/kubelet.sock`) })
    .request({ ':method': 'POST', ':path': '/v1beta1.Registration/Register', 'content-type': 'application/grpc' })
    .end(frame(field(1, 'v1beta1'), field(2, 'widget.sock'), field(3, 'example.com/widget')));
});
