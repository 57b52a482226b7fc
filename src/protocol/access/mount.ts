// The names that a mounted dashboard shares with its page and with the masters (D23).

/**
 * A master serves the rest of such a path as the app in `appHeader`. An older master would ignore a header alone, and
 * use all rights of the token. It has no route under this prefix.
 */
export const mountedPrefix = "/v1/mounted";
export const appHeader = "skein-app";

/** The page sends this with every call. A form cannot, and another origin's script needs a preflight for it. */
export const pageHeader = "skein-mounted";

/** The value of `data-mount` on the page's root element. */
export type MountMode = "read-only" | "read-write";
