// What a master, the tunnel of `skein ui` and the dashboard agree on about a browser's session (D10).

/** The header that carries the page key. */
export const pageKeyHeader = "skein-page";
export const loginPath = "/v1/login";
export const logoutPath = "/v1/logout";
export const roamingPath = "/v1/login/roaming";
/** A page key that begins with this is known only to the tunnel that issued it. */
export const tunnelKeyPrefix = "tunnel.";
