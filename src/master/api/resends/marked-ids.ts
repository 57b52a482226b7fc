// Job ids that identify the request that created them (K16). Any later leader can thus recognize the job of a resend,
// without storing anything in the journal or in memory.
//
// The first half of such an id is random, and the second is a hash of that half and the creator. Each creator stands
// for one job, so these ids and their prefixes collide no more often than random ones.

import { hash } from "node:crypto";

const halfChars = 8;

export function markedId(randomId: string, creator: string): string {
  const nonce = randomId.slice(0, halfChars);
  // Unlike `+`, this returns a flat string, which is smaller.
  return [nonce, markOf(nonce, creator)].join("");
}

export function isCreatedBy(jobId: string, creator: string): boolean {
  return jobId.endsWith(markOf(jobId.slice(0, halfChars), creator));
}

function markOf(nonce: string, creator: string): string {
  return hash("sha256", nonce + creator).slice(0, halfChars);
}
