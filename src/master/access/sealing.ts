// Seals secrets before they are journaled, so that neither the journal nor a backup gives them away.
//
// The keys come from the cluster's own token, so every master has them and no further file must be copied.
// The nonce is an HMAC of name and value. An equal value is therefore sealed to equal text, and the core can
// tell that nothing has changed. Two different values never share a nonce, which is what GCM requires.

import { createCipheriv, createDecipheriv, createHmac } from "node:crypto";

const algorithm = "aes-256-gcm";
const prefix = "sealed1.";
const nonceBytes = 12;
const authTagLength = 16;

/** The result opens only with the same token, and only under the same name. */
export function seal(clusterToken: string, name: string, value: string): string {
  const nonce = createHmac("sha256", keyFor(clusterToken, "nonce"))
    .update(JSON.stringify([name, value]))
    .digest()
    .subarray(0, nonceBytes);
  const cipher = createCipheriv(algorithm, keyFor(clusterToken, "cipher"), nonce);
  cipher.setAAD(Buffer.from(name));
  const body = Buffer.concat([cipher.update(value), cipher.final()]);
  return prefix + Buffer.concat([nonce, cipher.getAuthTag(), body]).toString("base64url");
}

/** Returns undefined if the text was changed, or was sealed with another token or under another name. */
export function unseal(clusterToken: string, name: string, sealed: string): string | undefined {
  const bytes = Buffer.from(sealed.slice(prefix.length), "base64url");
  const bodyAt = nonceBytes + authTagLength;
  if (!sealed.startsWith(prefix) || bytes.length < bodyAt) return undefined;
  const nonce = bytes.subarray(0, nonceBytes);
  const key = keyFor(clusterToken, "cipher");
  const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength });
  decipher.setAAD(Buffer.from(name)).setAuthTag(bytes.subarray(nonceBytes, bodyAt));
  try {
    return Buffer.concat([decipher.update(bytes.subarray(bodyAt)), decipher.final()]).toString();
  } catch {
    // The authentication tag does not match, which is the only way that `final` fails.
    return undefined;
  }
}

function keyFor(clusterToken: string, use: "nonce" | "cipher"): Buffer {
  return createHmac("sha256", clusterToken).update(`skein sealing ${use}`).digest();
}
