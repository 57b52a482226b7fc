// Decides which other masters this page may use, and with which key (D10).
//
// - A page on plain HTTP uses the masters with its own host name, which all get its cookie. It never uses an https
//   address, so a page in the tunnel of `skein ui` stays there.
// - A page on https uses other masters only with a roaming key, because its cookie does not go to their hosts.
//   A master gives that key only to a page at its advertised address, so a page behind a proxy stays there.
// - The roaming key is never stored. A page that can be loaded again can also ask for it again.

import { pageKeyHeader, roamingPath } from "../../../src/protocol/access/browser-session.ts";
import { keyIn, pageKey } from "./session.ts";

export const isSecure = location.protocol === "https:";
const answerMs = 10_000;

let roamingKey: string | undefined;
let asked: Promise<void> | undefined;

export function mayUse(origin: string): boolean {
  if (origin === location.origin) return true;
  const { protocol, hostname } = new URL(origin);
  if (protocol !== location.protocol) return false;
  return isSecure ? roamingKey !== undefined : hostname === location.hostname;
}

/** Returns the header that shows the session to the master at this URL. */
export async function sessionHeader(url: string): Promise<Record<string, string>> {
  const key = pageKey();
  if (key === undefined) return {};
  if (isSecure) await (asked ??= askForKey(key));
  const isSameOrigin = new URL(url).origin === location.origin;
  return { [pageKeyHeader]: isSameOrigin ? key : (roamingKey ?? key) };
}

async function askForKey(key: string): Promise<void> {
  try {
    const answer = await fetch(roamingPath, {
      method: "POST",
      headers: { [pageKeyHeader]: key },
      signal: AbortSignal.timeout(answerMs),
    });
    if (answer.status === 200) roamingKey = await keyIn(answer);
  } catch (error) {
    asked = undefined;
    throw error;
  }
}
