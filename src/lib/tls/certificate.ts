// Makes a key and a self-signed certificate, and computes fingerprints. Node can read certificates but not
// write them. This file writes one fixed shape in DER and parses nothing.

import { createHash, createPublicKey, generateKeyPairSync, sign } from "node:crypto";
import { createPrivateKey, X509Certificate } from "node:crypto";

/** Every cluster's certificate has this name, so that it stays valid when addresses change. */
export const fixedServerName = "master.skein.internal";

/** Returns a new P-256 private key as PEM. */
export function newKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}

/** Returns a P-256 private key as PEM, or undefined if it is anything else. Bytes are taken as PKCS #8. */
export function keyOf(key: string | Buffer): string | undefined {
  try {
    const read = createPrivateKey(
      typeof key === "string" ? key : { key, type: "pkcs8", format: "der" },
    );
    if (read.asymmetricKeyDetails?.namedCurve !== "prime256v1") return undefined;
    return read.export({ type: "pkcs8", format: "pem" }).toString();
  } catch {
    return undefined; // The caller says where the text came from.
  }
}

/** Returns a certificate as PEM. It is valid from 1970 to 2049, so a wrong clock does no harm. */
export function certificateFor(key: string, serverName: string = fixedServerName): string {
  const text = Buffer.from(serverName);
  const name = sequence(der(tags.set, sequence(objectId(ids.commonName), der(tags.utf8, text))));
  const algorithm = sequence(objectId(ids.ecdsaWithSha256));
  const names = der(tags.octets, sequence(der(tags.dnsName, text)));
  const signed = sequence(
    der(tags.version, der(tags.integer, Buffer.of(2))),
    // Firefox rejects two certificates that share issuer and serial number. The 1 keeps the number positive.
    der(tags.integer, Buffer.of(1), Buffer.from(pinOf(key), "hex")),
    algorithm,
    name,
    sequence(time("700101000000Z"), time("491231235959Z")),
    name,
    publicKeyOf(key),
    der(tags.extensions, sequence(sequence(objectId(ids.subjectAltName), names))),
  );
  const signature = der(tags.bits, Buffer.of(0), sign("sha256", signed, key));
  return new X509Certificate(sequence(signed, algorithm, signature)).toString();
}

/** Returns the first half of the fingerprint, in hex (D3). */
export function pinOf(keyOrCertificate: string): string {
  return fingerprintOf(keyOrCertificate).toString("hex", 0, 16);
}

/** Returns the SHA-256 of the public key, which `curl --pinnedpubkey` takes in base64. */
export function fingerprintOf(keyOrCertificate: string): Buffer {
  return createHash("sha256").update(publicKeyOf(keyOrCertificate)).digest();
}

/** Returns the SHA-256 of a token's secret, in hex. Masters store nothing else of a token. */
export function hashOfSecret(secret: Uint8Array): string {
  return createHash("sha256").update(secret).digest("hex");
}

function publicKeyOf(pem: string): Buffer {
  return createPublicKey(pem).export({ type: "spki", format: "der" });
}

const tags = {
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  objectId: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  version: 0xa0,
  extensions: 0xa3,
} as const;
const ids = { commonName: "550403", subjectAltName: "551d11", ecdsaWithSha256: "2a8648ce3d040302" };

const sequence = (...parts: Buffer[]): Buffer => der(tags.sequence, ...parts);
const objectId = (hex: string): Buffer => der(tags.objectId, Buffer.from(hex, "hex"));
const time = (text: string): Buffer => der(tags.utcTime, Buffer.from(text));

function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const size = body.length;
  const long = size < 256 ? [0x81, size] : [0x82, size >> 8, size & 255];
  return Buffer.concat([Buffer.of(tag, ...(size < 128 ? [size] : long)), body]);
}
