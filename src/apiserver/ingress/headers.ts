/** The edge's own headers and cookies, and what it removes from an application's response. */
import { LINK_COOKIE } from '../../machinery/meta/ingress.ts';
import { isApplicationCookie } from './cookies.ts';

/** A copy of the link's cookie that a browser also sends when another site's form leads back here. */
export const RETURN_COOKIE: string = `${LINK_COOKIE}-return`;
/** Marks a request that has cookies only for the sake of the link. */
export const ANONYMOUS_HEADER = 'gunwale-anonymous';

/** An application must not replace the visitor's link or Access token, under any name. */
export function dropForeignCookies(headers: Headers): void {
  const cookies = headers.getSetCookie();
  headers.delete('set-cookie');
  for (const cookie of cookies) if (isApplicationCookie(cookie.split(';', 1)[0]!)) headers.append('set-cookie', cookie);
}

/** Removes what would reach beyond the application's own host. The shared Worker does this, whatever an isolate sends. */
export function confineToHost(headers: Headers): void {
  const cookies = headers.getSetCookie();
  // Clear-Site-Data clears the cookies of the whole registrable domain.
  for (const name of ['set-cookie', 'set-cookie2', 'clear-site-data', 'alt-svc']) headers.delete(name);
  for (const cookie of cookies) {
    const [pair = '', ...attributes] = cookie.split(';');
    // Whatever surrounds the name, in case a browser trims it.
    const kept = attributes.filter((each) => !/^[^a-z0-9=]*domain[^a-z0-9=]*(?:=|$)/i.test(each));
    headers.append('set-cookie', [pair, ...kept].join(';'));
  }
  // Turns off `document.domain`, by which pages of two hosts could share an origin.
  headers.set('origin-agent-cluster', '?1');
}
