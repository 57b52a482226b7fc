// Reads the address and the token of `skein join`, however they were pasted. No error quotes an argument, because any of
// them may be part of a secret.

import { parseToken, tokenPrefix } from "../../protocol/access/token.ts";
import { urlOfAddress } from "../../client/address.ts";
import { usageError } from "../text/errors.ts";

export type JoinCommand =
  | { readonly kind: "again"; readonly address: string | undefined }
  | { readonly kind: "new"; readonly url: string; readonly token: string };

const tokenLength = 47;
const copyAgain = "Copy the entire line from `skein invite`: `skein join ADDRESS TOKEN`.";

export function parseJoinCommand(text: string): JoinCommand {
  // Chats add quotes, stars, invisible characters and a full stop, and scripts break lines with a backslash.
  // SKEIN_JOIN may hold all that `skein invite` has printed.
  const words = text
    .replace(/["'`‘’“”<>*\p{Cf}]|\\(?=\s)/gu, "")
    .replace(/^.*\bskein\S*\s+join\s/s, "")
    .replace(/(skn_[\w-]+)[.,;]+/, "$1")
    .split(/\s+/)
    .filter((word) => word !== "");
  const token = words.find((word) => word.startsWith(tokenPrefix));
  const [address, ...more] = words.filter((word) => word !== token);
  if (token === undefined) {
    if (more.length === 0 && !mayBeToken(address ?? "")) return { kind: "again", address };
    throw usageError(
      `There is no invitation in this line: an invitation begins with ${tokenPrefix}.`,
      copyAgain,
    );
  }
  if (!parseToken(token)) {
    const why =
      token.length === tokenLength
        ? "one of its characters is wrong"
        : `it has ${token.length} characters instead of ${tokenLength}`;
    throw usageError(`The token was not copied correctly: ${why}.`, copyAgain);
  }
  if (address === undefined) throw usageError("The cluster's address is missing.", copyAgain);
  if (more.length > 0)
    throw usageError("The line must contain only an address and a token.", copyAgain);
  return { kind: "new", url: urlOfAddress(address), token };
}

/** A token with a damaged prefix must not be mistaken for an address and sent to a name server. */
function mayBeToken(word: string): boolean {
  return word.includes(tokenPrefix) || /^[\w-]{40,}$|(?=[\w-]*[A-Z])[\w-]{40}/.test(word);
}

/** Keeps the invitation out of this process's entry in `ps`, and out of the environment of its children. */
export function hideInvitation(): void {
  delete process.env["SKEIN_JOIN"];
  const words = [process.argv0, ...process.argv.slice(1)];
  const kept = words.filter((word) => !word.includes(tokenPrefix));
  if (kept.length < words.length) process.title = kept.join(" ");
}
