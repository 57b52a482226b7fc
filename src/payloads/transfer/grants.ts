// Grants: signed permissions, issued by a master, to connect to a worker's port.
//
// A grant is signed with the key of one worker process. That worker can therefore verify it without asking a master, and
// a compromised worker cannot forge a grant for another worker.

import { createHmac, timingSafeEqual } from "node:crypto";

const grantKinds = ["data", "store", "calls"] as const;

export interface Grant {
  /** The id of the worker, master or gateway that presents the grant. */
  readonly to: string;
  /** `data` reads blobs, `store` uploads them, and `calls` reaches replicas. None includes another. */
  readonly what: (typeof grantKinds)[number];
  /** In the leader's time. Without it, the grant ends with the worker's process. */
  readonly until?: number;
}

/**
 * Returns the key of one worker process, in hex. Every master computes the same one. A worker gets its key for the
 * id and incarnation that it claims, so the key of an app's token must differ from that of every other token.
 */
export function workerKey(
  clusterToken: string,
  id: string,
  incarnation: string | number,
  appToken?: string,
): string {
  const parts = [id, String(incarnation), ...(appToken === undefined ? [] : [appToken])];
  const subject = `skein worker key\n${JSON.stringify(parts)}`;
  return createHmac("sha256", clusterToken).update(subject).digest("hex");
}

/** Returns text that fits in a header. `key` belongs to the worker that will be dialed. */
export function makeGrant(key: string, { to, what, until }: Grant): string {
  const end = until === undefined ? "" : Math.ceil(until);
  const claim = `${what}.${end}.${Buffer.from(to).toString("base64url")}`;
  return `${claim}.${signatureOf(key, claim)}`;
}

const grantPattern = /^(([a-z]{1,16})\.(\d{0,16})\.([\w-]{0,1024}))\.([\w-]{43})$/;

/** Returns undefined unless the text was signed with `key` and is still valid at the leader's time `now`. */
export function checkGrant(key: string, text: string, now: number): Grant | undefined {
  const [, claim, kind, end, to = "", signature = ""] = grantPattern.exec(text) ?? [];
  const what = grantKinds.find((one) => one === kind);
  if (claim === undefined || what === undefined || key === "") return undefined;
  const isSigned = timingSafeEqual(Buffer.from(signature), Buffer.from(signatureOf(key, claim)));
  if (!isSigned || (end !== "" && Number(end) < now)) return undefined;
  return {
    to: Buffer.from(to, "base64url").toString(),
    what,
    ...(end !== "" && { until: Number(end) }),
  };
}

function signatureOf(key: string, claim: string): string {
  return createHmac("sha256", key).update(`skein grant\n${claim}`).digest("base64url");
}
