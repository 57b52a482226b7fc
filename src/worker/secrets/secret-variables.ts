// Decides which values of environment variables are secrets (Y7). Masking an ordinary value would garble logs and
// change what a replayed `catch` reads, so ordinary settings are excluded even if their names suggest a secret.

import { orElse } from "../../lib/untrusted.ts";
import { isSecretName } from "../../values/redact.ts";
import type { Secret } from "./secret-mask.ts";

export const secretCharsMin = 8;

/** In a variable, unlike in the field of an error, a key is usually a credential. */
const keyName = /(?<!PUBLIC|PUBLISHABLE|PARTITION|SORT|CACHE)_KEYS?$/i;
const settingName =
  /^PWD$|TOKENIZER|TOKEN_(?:UR[IL]|ENDPOINT)$|_(?:FILE|PATH|DIR|NAME|DOMAIN|HOST|REGION|TYPE|PROVIDER)$/i;
/** Numbers, and words such as the default passwords of development databases. */
const ordinaryValue = /^(?:-?[\d.]{1,15}|undefined|disabled|required|password|postgres)$/i;
const pathValue = /^(?:\.{0,2}|~|[A-Z]:)[\\/][\w\\/.@ -]*$|^[\w/.-]+\.(?:json|pem|key)$/;
/** One in 64 Base64 keys begins with a slash. Unlike a path, it has capitals inside its segments. */
const base64Value = /^(?=.*[^/][A-Z])[A-Za-z\d/]{16,}$/;
/** The password may be unescaped, because clients quote a URL that they cannot parse. */
const userInUrl = /:\/\/(?<user>[^/:\s]*):(?!\d+[/?,])(?<password>\S+?)@(?![^/?,\s]*@)/g;
const passwordInQuery = /[?&;]password=([^&;\s]+)/gi;

export function secretsIn(env: Readonly<Record<string, string | undefined>>): Secret[] {
  const secrets: Secret[] = [];
  for (const [name, given = ""] of Object.entries(env)) {
    const value = given.trim();
    if (value.length < secretCharsMin) continue;
    const isNamed = (isSecretName(name) || keyName.test(name)) && !settingName.test(name);
    if (isNamed && !isPath(value) && isDistinctive(value)) secrets.push([name, value]);
    for (const password of passwordsIn(value))
      if (isDistinctive(password)) secrets.push([name, password]);
  }
  return secrets;
}

/** The passwords of the URLs in a value, as they are written and as a client decodes them. */
function passwordsIn(value: string): string[] {
  if (!value.includes("://")) return [];
  const written = Array.from(value.matchAll(passwordInQuery), ([, password = ""]) => password);
  for (const { groups: { user, password = "" } = {} } of value.matchAll(userInUrl)) {
    // A short password is still recognizable next to its user.
    written.push(password.length < secretCharsMin ? `${user}:${password}` : password);
  }
  return written.flatMap((text) => [text, orElse(() => decodeURIComponent(text), text)]);
}

function isPath(value: string): boolean {
  return pathValue.test(value) && !base64Value.test(value);
}

function isDistinctive(value: string): boolean {
  return value.length >= secretCharsMin && !ordinaryValue.test(value);
}
