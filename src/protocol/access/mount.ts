// The names that a mounted dashboard shares with its page and with the masters (D23).

/**
 * A master serves the rest of such a path with the rights of the app in `appHeader`. A header alone would be unsafe,
 * because a request that lost the header would have all rights of the token.
 */
export const mountedPrefix = "/v1/mounted";
export const appHeader = "skein-app";

/** The page sends this with every call. A form cannot, and another origin's script needs a preflight for it. */
export const pageHeader = "skein-mounted";

/** The value of `data-mount` on the page's root element. */
export type MountMode = "read-only" | "read-write";
