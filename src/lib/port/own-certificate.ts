// The operator's certificate for browsers (--cert and --key). It is read again while the process runs, so a
// renewal needs no restart.
//
// - Unusable files stop a start. Later they are only logged, and the last good pair stays in use.
// - An expired certificate is logged and stops nothing, because workers and commands do not depend on it.

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createSecureContext } from "node:tls";
import { decodeSaved } from "../files/saved-text.ts";
import { asError } from "../as-error.ts";
import type { Log } from "../log.ts";
import { PortRefused } from "./port-refused.ts";

/** Both are PEM. */
export interface KeyPair {
  readonly key: string;
  readonly certificate: string;
}

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export class OwnCertificate {
  pair: KeyPair;
  readonly #files: CertificateFiles;
  readonly #log: Log;
  #validTo = 0;
  #failures = 0;

  private constructor(files: CertificateFiles, pair: KeyPair, log: Log) {
    this.#files = files;
    this.#log = log;
    this.#validTo = checkPair(pair, files);
    this.pair = pair;
    this.#logExpired();
  }

  /** @throws PortRefused `usage` */
  static async open(files: CertificateFiles, log: Log): Promise<OwnCertificate> {
    return new OwnCertificate(files, await readPair(files), log);
  }

  /** Reads the files again. Returns true if `pair` has changed. */
  async poll(): Promise<boolean> {
    const before = this.pair;
    try {
      const pair = await readPair(this.#files);
      if (pair.key !== before.key || pair.certificate !== before.certificate) {
        this.#validTo = checkPair(pair, this.#files);
        this.pair = pair;
        this.#log.info("certificate reloaded", { file: this.#files.certFile });
      }
      this.#failures = 0;
    } catch (error) {
      // A renewal writes one file after the other, so a single failure is normal.
      const why = asError(error).message;
      if (++this.#failures === 2) this.#log.error("keeping the previous certificate", { why });
    }
    this.#logExpired();
    return this.pair !== before;
  }

  #logExpired(): void {
    if (Date.now() <= this.#validTo) return;
    this.#log.error("the certificate has expired, so browsers will warn", {
      file: this.#files.certFile,
      expired: new Date(this.#validTo).toISOString(),
      todo: "Renew it. The new files are loaded without a restart.",
    });
    this.#validTo = Infinity; // Once is enough.
  }
}

async function readPair({ certFile, keyFile }: CertificateFiles): Promise<KeyPair> {
  const read = (flag: string, file: string) =>
    readFile(file).then(
      (bytes) => orSay(`${file} is not a PEM file in UTF-8.`, () => decodeSaved(bytes, file)),
      ({ code }: NodeJS.ErrnoException) => {
        // Somebody may have passed the content in place of the file's name.
        const name = file.includes("-----") ? "you specified" : file;
        throw new PortRefused("usage", `The ${flag} file ${name} cannot be read (${code}).`, {
          hint: "Specify a file that the current user can read.",
        });
      },
    );
  return { certificate: await read("--cert", certFile), key: await read("--key", keyFile) };
}

/** Returns when the certificate expires. */
function checkPair({ certificate, key }: KeyPair, { certFile, keyFile }: CertificateFiles): number {
  const leaf = orSay(
    `${certFile} contains no certificate.`,
    () => new X509Certificate(certificate),
  );
  // The empty passphrase keeps OpenSSL from asking for one on the terminal.
  const secret = orSay(`${keyFile} contains no unencrypted private key.`, () =>
    createPrivateKey({ key, passphrase: "" }),
  );
  if (!leaf.checkPrivateKey(secret)) {
    const message = `The key in ${keyFile} does not match the first certificate in ${certFile}.`;
    throw new PortRefused("usage", message, { hint });
  }
  orSay(`TLS cannot use ${certFile}: its chain is invalid, or its key is too weak.`, () =>
    createSecureContext({ cert: certificate, key }),
  );
  return Date.parse(leaf.validTo);
}

const hint =
  "--cert expects the certificate followed by its chain, and --key expects its private key, both in PEM format.";

function orSay<T>(message: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    throw new PortRefused("usage", message, { hint, cause });
  }
}
