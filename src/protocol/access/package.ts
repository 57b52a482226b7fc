// The path at which every master serves its own npm package. It needs no token.

export const packagePath = "/skein.tgz";
