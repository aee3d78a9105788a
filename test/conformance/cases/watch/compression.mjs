// Only a watch that streams a list is compressed, and only for a client that accepts gzip.
const path = '/api/v1/namespaces/{ns}/configmaps?watch=1&timeoutSeconds=1';
const list = '&sendInitialEvents=true&resourceVersionMatch=NotOlderThan';
const open = (query, coding) => ({ name: `${query} with ${coding}`, path: `${path}${query}`, headers: { 'accept-encoding': coding }, raw: true, compareHeaders: ['Content-Encoding', 'Vary'], project: (body) => body.startsWith('\u001f') });
export default {
  steps: [
    { quiet: true, path: '/api/v1/namespaces/{ns}/configmaps', body: { metadata: { name: 'a' } }, compare: 'status' },
    open(`${list}&allowWatchBookmarks=true`, 'gzip'),
    open(`${list}&allowWatchBookmarks=true`, 'gzip;q=1'),
    open(list, 'gzip'),
    open('&allowWatchBookmarks=true', 'gzip'),
  ],
};
