/**
 * Tells whether a snippet of nginx or HAProxy configuration is known to leave access as it is. The edge runs no snippet,
 * so anything that is not listed here, or does not parse, counts as a protection.
 */
const MAX_DEPTH = 8;

interface Directive {
  name: string;
  args: string[];
  block?: Directive[];
}

/** Returns the word that begins at `start` and the position after it. Undefined for a quote that is not closed properly. */
function readWord(code: string, start: number): [word: string, end: number] | undefined {
  const quote = `"'`.includes(code[start]!) ? code[start] : undefined;
  for (let at = quote ? start + 1 : start; at < code.length; at++) {
    const character = code[at]!;
    if (character === '\\') at++;
    else if (character === quote)
      return ' \t\r\n;{)'.includes(code[at + 1] ?? ' ') ? [code.slice(start + 1, at), at + 1] : undefined;
    else if (!quote && character === '$' && code[at + 1] === '{') at++;
    // As in nginx, a quote, `#` or `}` inside a word is an ordinary character.
    else if (!quote && ' \t\r\n;{'.includes(character)) return [code.slice(start, at), at];
  }
  return quote ? undefined : [code.slice(start), code.length];
}

/** Undefined unless it is well formed. Escapes stay in the words, so an escaped name matches no list. */
function parseNginx(code: string): Directive[] | undefined {
  const open: Directive[][] = [[]];
  let words: string[] = [];
  for (let at = 0; at < code.length; at++) {
    const character = code[at]!;
    if (character === '#') at = (code.indexOf('\n', at) + 1 || code.length) - 1;
    else if (character === '}') {
      if (words.length > 0 || open.length === 1) return undefined;
      open.pop();
    } else if (character === ';' || character === '{') {
      const [name, ...args] = words;
      if (name === undefined || open.length > MAX_DEPTH) return undefined;
      const block = character === '{' ? [] : undefined;
      open.at(-1)!.push({ name, args, ...(block && { block }) });
      if (block) open.push(block);
      words = [];
    } else if (!' \t\r\n'.includes(character)) {
      const [word, end] = readWord(code, at) ?? [];
      if (word === undefined) return undefined;
      words.push(word);
      at = end! - 1;
    }
  }
  return open.length === 1 && words.length === 0 ? open[0] : undefined;
}

/** They change a response's headers or encoding, tune buffers, caches and timeouts, or log. */
const TUNING =
  /^(?:add_(?:header|trailer)|more_(?:set|clear)_headers|expires|etag|charset(?:_types)?|default_type|(?:gzip|brotli|sub_filter|keepalive|opentracing|opentelemetry|limit_(?:req|conn|rate))(?:_\w+)?|(?:access|error|rewrite)_log|log_not_found|server_tokens|chunked_transfer_encoding|(?:absolute|port_in)_redirect|client_(?:max_body_size|(?:body|header)_(?:buffer_size|timeout))|large_client_header_buffers|underscores_in_headers|ignore_invalid_headers|http2_\w+|proxy_headers_hash_\w+|ssl_(?:protocols|ciphers|prefer_server_ciphers)|tcp_no(?:delay|push)|sendfile|send_timeout|(?:proxy|grpc|fastcgi)_(?:(?:connect|read|send)_timeout|buffer\w+|busy_buffers_size|request_buffering|max_temp_file_size|http_version|(?:hide|pass)_header|ignore_headers|cookie_(?:path|domain|flags)|redirect|cache(?:_\w+)?|no_cache|next_upstream\w*|socket_keepalive|ssl_(?:name|server_name)))$/;

/** Request headers that the edge sets or removes itself, or that grant nothing. */
const PLAIN_HEADER =
  /^(?:host|upgrade|connection|origin|accept-encoding|forwarded|proxy|x-real-ip|x-scheme|x-forwarded-[\w-]+|x-original-ur[il]|x-(?:request|correlation)-id|sec-websocket-[\w-]+|l5d-dst-override)$/i;
/** They tell an application where it is served, or concern only caching and timing. */
const DESCRIPTIVE_HEADER =
  /^(?:x-(?:script-name|base-(?:url|path)|prefix|ingress-path|url-scheme|nginx-proxy|original-(?:host|forwarded-[\w-]+)|(?:request|queue)-start|accel-buffering|frame-options)|front-end-https|accept-language|cache-control|pragma|access-control-[\w-]+)$/i;

/** Setting or clearing any other header can limit what a visitor may do, or keep them from forging it. */
const isHarmlessHeader = (name = '', value = ''): boolean =>
  PLAIN_HEADER.test(name) ||
  DESCRIPTIVE_HEADER.test(name) ||
  value === `$http_${name.toLowerCase().replaceAll('-', '_')}`;

/** Paths that are public by convention. */
const PUBLIC_PATH = /^\^?\/(?:\\?\.well-known\/|(?:robots\\?\.txt|favicon\\?\.ico)\$?$)/;

/** Any other rewrite may hide a path, or confine visitors to a part of the application. */
function isHarmlessRewrite([pattern = '', target = '', flag = 'last']: string[]): boolean {
  if (pattern === '^/$' || (PUBLIC_PATH.test(pattern) && !pattern.includes('|'))) return true;
  if (/^\/[\w/-]+$/.test(target) && `^${target}$` === pattern.replace(/\$$/, '/$')) return true;
  if (target === '$1/') return /^\^\([^()]*\)\$$/.test(pattern);
  // It removes a prefix. As a redirect, that would hide all paths below it.
  return /^\/\$[1-9]$/.test(target) && /\(\.[*+]\)\$?$/.test(pattern) && /^(?:last|break)$/.test(flag);
}

/** A test for a CORS preflight, by the method or by a flag such as `$cors = "trueoptions"`. */
const IS_PREFLIGHT = /^(?:\$request_method (?:=|~\*?) \^?OPTIONS\$?|\$cors\w* = [a-z_-]{0,32}options)$/i;
const IS_CLEAR_TEXT = /^\$(?:scheme|http_x_forwarded_proto) (?:= http|!= https)$/;
const IS_ALIAS = /^\$host = [\w.-]+$/;
/** The same request under another scheme or host. */
const SAME_REQUEST =
  /^(?:return 30[1278]|rewrite \^) (?:https|\$scheme):\/\/(?:[\w.-]+|\$host|\$server_name)\$request_uri\??(?: permanent)?$/;

/** What may end a request in the body of an `if`. */
function endingsUnder(args: string[]): (directive: Directive) => boolean {
  const condition = args.join(' ').replace(/^\( ?/, '').replace(/ ?\)$/, '');
  if (IS_PREFLIGHT.test(condition))
    return ({ name, args: [status] }) => name === 'return' && /^20[04]$/.test(status ?? '');
  const isRedirect = IS_CLEAR_TEXT.test(condition) || IS_ALIAS.test(condition);
  return ({ name, args: given }) => isRedirect && SAME_REQUEST.test([name, ...given].join(' '));
}

/** A location of its own takes its paths from the application, so it must be the root or a public path. */
function isHarmlessLocation(args: string[], block: Directive[]): boolean {
  if (args.join(' ') === '/') return block.every(isHarmless);
  const path = args.at(-1) ?? '';
  const responds = ({ name, args: [first] }: Directive): boolean =>
    name === 'return' && /^(?:200|30[1278])$/.test(first ?? '');
  return PUBLIC_PATH.test(path) && !path.includes('|') && block.every((one) => responds(one) || isHarmless(one));
}

function isHarmless({ name, args, block }: Directive): boolean {
  if (block !== undefined) {
    if (name === 'location') return isHarmlessLocation(args, block);
    const mayEnd = endingsUnder(args);
    return name === 'if' && block.every((one) => mayEnd(one) || (one.name !== 'rewrite' && isHarmless(one)));
  }
  if (name === 'proxy_set_header' || name === 'grpc_set_header') return isHarmlessHeader(...args);
  // The controller's own variables choose the backend.
  if (name === 'set')
    return /^\$(?!proxy_|pass_|service_|args$|arg_|http_|cookie_|auth|target$)\w+$/i.test(args[0] ?? '');
  if (name === 'rewrite') return isHarmlessRewrite(args);
  return TUNING.test(name) || (name === 'allow' && args[0] === 'all');
}

export const isHarmlessNginx = (code: string): boolean => parseNginx(code)?.every(isHarmless) ?? false;

/** HAProxy reads one directive from each line. */
const HAPROXY_LINE =
  /^(?:$|#|(?:timeout|compression|balance|hash-type|retries|cookie|maxconn) |option (?:forwardfor|httplog|httpchk|http-server-close|http-keep-alive|redispatch)\b|http-(?:after-)?response (?:set|add|del|replace)-header |http-request (?:set|add)-header x-forwarded-)/i;

export const isHarmlessHaproxy = (code: string): boolean =>
  code.split(/[\r\n]/).every((line) => HAPROXY_LINE.test(line.replace(/[ \t]+/g, ' ').replace(/^ /, '')));
