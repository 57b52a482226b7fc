// The cluster's key and certificate, `tls.key` and `tls.pem`. All masters of a data directory share them.
//
// - Only the key matters, because tokens pin it. A missing or damaged certificate is made again from the key.
// - A key is never replaced unless the operator asks for it.

import { randomBytes, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { makePrivateDir } from "../../../lib/files/private-files.ts";
import {
  makeWholeSync,
  renameOverSync,
  syncFolderSync,
  writeWholeSync,
} from "../../../lib/files/whole-file.ts";
import {
  certificateFor,
  fixedServerName,
  keyOf,
  newKey,
  pinOf,
} from "../../../lib/tls/certificate.ts";
import { SkeinError } from "../../../protocol/errors.ts";

export interface ClusterKey {
  /** The private key, as PEM. */
  readonly key: string;
  readonly certificate: string;
  readonly pin: string;
}

export const keyFile = (root: string): string => join(root, "tls.key");
export const certificateFile = (root: string): string => join(root, "tls.pem");

export const keyAdvice =
  "Copy tls.key and token from the data directory of a master that has them. " +
  "If none does, run `skein master --listen --new-key`, and reissue all invitations.";

/** Returns undefined if the directory has no key. Repairs the certificate. */
export function readKeyFiles(root: string): ClusterKey | undefined {
  const key = textOf(keyFile(root));
  return key === undefined ? undefined : withCertificate(root, key);
}

/** Of several masters that start at once, one creates the key, and all use that one. */
export function makeKeyFiles(root: string): ClusterKey {
  makeWholeSync(keyFile(root), newKey());
  return withCertificate(root, readFileSync(keyFile(root), "utf8"));
}

/**
 * Replaces the secrets of a directory. The key goes first: after a crash it differs from the journal's, so no
 * master starts with a mixture of old and new secrets.
 */
export function writeKeyFiles(
  root: string,
  given: { readonly key: string; readonly certificate?: string; readonly token?: string },
): void {
  const { key, certificate = certificateFor(key), token } = given;
  makePrivateDir(root);
  writeWholeSync(keyFile(root), key);
  writeWholeSync(certificateFile(root), certificate);
  if (token !== undefined) writeWholeSync(join(root, "token"), `${token}\n`);
}

function withCertificate(root: string, key: string): ClusterKey {
  if (keyOf(key) === undefined) {
    const message = `The cluster's key in ${keyFile(root)} is corrupt: it is not a P-256 private key.`;
    throw new SkeinError("data_unusable", message, { hint: keyAdvice });
  }
  const file = certificateFile(root);
  const found = textOf(file);
  if (found === undefined) makeWholeSync(file, certificateFor(key));
  else if (!certifies(found, key)) setSharedFile(file, certificateFor(key));
  return { key, certificate: readFileSync(file, "utf8"), pin: pinOf(key) };
}

function certifies(text: string, key: string): boolean {
  try {
    const certificate = new X509Certificate(text);
    const isWhole = certificate.verify(certificate.publicKey);
    const hasName = certificate.checkHost(fixedServerName) !== undefined;
    return isWhole && hasName && pinOf(text) === pinOf(key);
  } catch {
    return false; // The caller replaces the file.
  }
}

/** Another master of the directory may be writing the file too, so the temporary file has a name of its own. */
export function setSharedFile(file: string, text: string): void {
  if (textOf(file) === text) return;
  const temp = `${file}.${randomBytes(4).toString("hex")}`;
  writeWholeSync(temp, text);
  renameOverSync(temp, file);
  syncFolderSync(dirname(file));
}

export function textOf(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === "ENOENT") return undefined;
    throw new SkeinError("data_unusable", `The file ${file} cannot be read (${code}).`, {
      hint: "It must be owned by the user who runs this master and have mode 0600.",
      cause,
    });
  }
}
