// Task tokens: the tokens of running attempts.
//
// The secret of a task token is a signature by the key of the worker process that runs the attempt. The worker can
// therefore create a task token without asking a master, and nothing is journaled. A compromised worker cannot forge a
// token for another worker's attempt.

import { createHmac } from "node:crypto";
import { crc32 } from "node:zlib";
import { formatToken, secretBytes, type TaskTokenClaims } from "../../protocol/access/token.ts";

/** `key` is the result of `workerKey`. `pin` is that of the cluster, if its masters listen for other machines. */
export function makeTaskToken(
  key: string,
  attempt: TaskTokenClaims,
  pin: string | undefined,
): string {
  return formatToken({ secret: taskTokenSecret(key, attempt), pin, taskToken: attempt });
}

/**
 * The claims that the task token of a worker's app has instead of an attempt. No job has the number 0. The checksum only
 * helps a master to find the worker, whose key must still have signed the task token.
 */
export function appTaskTokenClaims(workerId: string): TaskTokenClaims {
  return { job: 0, task: crc32(workerId), attempt: 0 };
}

export function taskTokenSecret(key: string, { job, task, attempt }: TaskTokenClaims): Uint8Array {
  const signed = createHmac("sha256", key).update(`skein pass\n${job}.${task}.${attempt}`);
  return signed.digest().subarray(0, secretBytes);
}
