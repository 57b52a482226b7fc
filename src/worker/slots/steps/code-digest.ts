// Tells a replay whether a deploy has happened since a record was written. A changed environment variable is a deploy
// too, because it may switch a step on or off. But variables differ between machines, so they are compared only on one.

import { hash } from "node:crypto";
import { hostname } from "node:os";

/** Skein, systemd and shells set these separately for each process. */
const volatile =
  /^(SKEIN_.*|.*_VISIBLE_DEVICES|INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID|NOTIFY_SOCKET|TMPDIR|OLDPWD|SHLVL|NODE_OPTIONS|_)$/;

/** `code` is the hash of an app's files or of a bundle. */
export function codeDigest(code: string, variables: NodeJS.ProcessEnv = {}): string {
  const names = Object.keys(variables).filter((name) => !volatile.test(name));
  const configuration = JSON.stringify(names.toSorted().map((name) => [name, variables[name]]));
  return [shortHash(code, 8), shortHash(hostname(), 3), shortHash(configuration, 3)].join(".");
}

export function isSameCode(one: string, other: string): boolean {
  if (one === other) return true;
  const [code, machine] = one.split(".");
  const [otherCode, otherMachine] = other.split(".");
  return code === otherCode && machine !== otherMachine;
}

/** Ignores the machine and the configuration. An empty digest stands for unknown code. */
export function isSameSource(one: string, other: string): boolean {
  return one !== "" && one.split(".")[0] === other.split(".")[0];
}

function shortHash(text: string, chars: number): string {
  return hash("sha256", text, "base64url").slice(0, chars);
}
