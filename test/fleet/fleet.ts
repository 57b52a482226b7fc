/** The lines that a user types to build a cluster on several hosts. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Said } from "../faults/tools.ts";
import type { Host } from "../tools/hosts.ts";

/** Runs `skein up --listen`, and waits until the master serves. */
export async function listenOn(host: Host, args: readonly string[] = [], env = {}): Promise<Said> {
  const up = host.start(["up", "--listen", ...args], env);
  await up.says(/master.* ready/);
  return up;
}

/** Runs `skein invite`, and returns the words to paste: `join ADDRESS TOKEN`. */
export async function invite(host: Host, args: readonly string[] = []): Promise<string[]> {
  const { stdout, stderr } = await host.skein(["invite", ...args]);
  const [line] = /join \S+ skn_\S+/.exec(stdout) ?? [];
  if (line === undefined) throw new Error(`no invitation:\n${stdout}\n${stderr}`);
  return line.split(" ");
}

/** Runs `skein token create`, and returns the two variables that it prints. */
export async function createToken(host: Host, name: string, args: readonly string[] = []) {
  const { stdout, stderr } = await host.skein(["token", "create", name, ...args]);
  const [, url, token] = /SKEIN_URL=(\S+) SKEIN_TOKEN=(\S+)/.exec(stdout) ?? [];
  if (url === undefined || token === undefined) throw new Error(`no token:\n${stdout}\n${stderr}`);
  return { SKEIN_URL: url, SKEIN_TOKEN: token };
}

/** Pastes an invitation for workers, and waits until the worker is connected. */
export async function joinAsWorker(host: Host, line: readonly string[]): Promise<Said> {
  const worker = host.start(line);
  await worker.says(/worker \S+ joined/);
  return worker;
}

/** Waits for a condition that costs a request, and returns its first truthy value. */
export async function eventually<T>(
  poll: () => Promise<T | false | undefined>,
  boundMs = 180_000,
): Promise<T> {
  for (const endAt = performance.now() + boundMs; performance.now() < endAt; await sleep(200)) {
    const found = await poll();
    if (found) return found;
  }
  throw new Error(`not within ${boundMs} ms: ${poll.toString()}`);
}
