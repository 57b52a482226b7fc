/** What a network does to a call while its cluster is healthy. */
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../processes/tools.ts";
import type { Chunk, Relay } from "../tools/relay.ts";
import type { Api } from "./api.ts";

export interface Scene {
  /** The relay in front of the leader. */
  readonly relay: Relay;
  readonly callMs: number;
  /** Makes a read through the relay. */
  readonly read: () => Promise<unknown>;
  /** How often the call's request has been sent. */
  tries: number;
  /** Delays all that the master sends, except to the session of a worker. */
  latencyMs: number;
  /** While it is set, the relay sends this in response to every HTTP request, including upgrades. */
  page?: { readonly text: string; served: number } | undefined;
}

export type Fault = {
  readonly name: string;
  /** The default is all calls. */
  readonly calls?: readonly (keyof Api)[];
  /** One leader executes the first try, and another gets the resend. */
  readonly losesReceipts?: boolean;
} & (
  | { readonly at: "rest"; readonly strike: (scene: Scene) => unknown }
  | { readonly at: "request" | "response"; readonly strike: Strike }
);

/** The chunk is lost unless this passes it. */
type Strike = (chunk: Chunk, scene: Scene) => unknown;

// oxfmt-ignore
export const faults: readonly Fault[] = [
  { name: "slow request", at: "request", strike: delayAfter(0, 2_000) },
  { name: "slow response", at: "response", strike: delayAfter(0, 3_600) },
  { name: "slow end of the response", at: "response", strike: delayAfter(0.9, 2_000) },
  { name: "slow on every connection", at: "response", strike: delayAll },

  { name: "cut at rest", at: "rest", strike: ({ relay }) => relay.cutAll() },
  { name: "cut before the request", at: "request", strike: breakAfter(0, "cut") },
  { name: "cut within the request", at: "request", strike: breakAfter(0.9, "cut") },
  { name: "cut after the request", at: "request", strike: breakAfter(1, "cut") },
  { name: "cut before the response", at: "response", strike: breakAfter(0, "cut") },
  { name: "cut within the response", at: "response", strike: breakAfter(0.9, "cut") },
  { name: "cut after the response", at: "response", strike: breakAfter(1, "cut") },

  { name: "silent when idle", at: "rest", strike: ({ relay }) => sleep(6_000).then(() => relay.silenceAll()) },
  { name: "silent when just used", at: "rest", strike: ({ relay }) => relay.silenceAll() },
  { name: "silent pool", at: "rest", strike: silencePool },
  { name: "silent new connection", at: "request", strike: ignoreNextConnection },
  { name: "silent within the request", at: "request", strike: breakAfter(0.9, "silence") },
  { name: "silent before the response", at: "response", strike: breakAfter(0, "silence") },
  { name: "silent within the response", at: "response", strike: breakAfter(0.9, "silence") },

  { name: "one outage", at: "response", strike: (_, { relay }) => outage(relay, 1_000) },
  { name: "separate outages", at: "request", calls: ["result", "stream"], strike: separateOutages },

  { name: "redirect", at: "request", strike: maintenance("302 Found\r\nlocation: /maintenance.html", "") },
  { name: "page", at: "response", strike: maintenance("200 OK\r\ncontent-type: text/html", "<html>Back soon.</html>") },
  { name: "JSON page", at: "request", strike: maintenance("200 OK\r\ncontent-type: application/json", '{"items":[{}]}') },
  { name: "login gate", at: "response", strike: maintenance("401 Unauthorized\r\ncontent-type: application/problem+json", '{"code":"unauthorized"}') },
];

function delayAfter(share: number, ms: number): Strike {
  return async ({ bytes, pass }) => {
    const length = Math.floor(share * bytes.length);
    pass(0, length);
    await sleep(ms);
    pass(length);
  };
}

/** Neither a resend nor a probe is any faster than the first try. */
function delayAll(chunk: Chunk, scene: Scene): unknown {
  scene.latencyMs = 2_000;
  return delayAfter(0, scene.latencyMs)(chunk, scene);
}

function breakAfter(share: number, how: "cut" | "silence"): Strike {
  return ({ bytes, pass, connection }) => {
    pass(0, Math.floor(share * bytes.length));
    connection[how]();
  };
}

async function silencePool(scene: Scene): Promise<void> {
  // The reads overlap, so that each needs its own connection.
  scene.latencyMs = 100;
  await Promise.all(Array.from({ length: 8 }, scene.read));
  scene.latencyMs = 0;
  scene.relay.silenceAll();
}

function ignoreNextConnection(_: Chunk, { relay }: Scene): void {
  let count = 0;
  relay.greet = () => (count++ === 0 ? "ignore" : "accept");
  relay.cutAll();
}

async function outage(relay: Relay, ms: number): Promise<void> {
  relay.greet = () => "reset";
  relay.cutAll();
  await sleep(ms);
  relay.greet = () => "accept";
}

/** Links and sessions are cut, so that every caller meets the page. */
function maintenance(head: string, body: string): Strike {
  const text = `HTTP/1.1 ${head}\r\ncontent-length: ${body.length}\r\nconnection: close\r\n\r\n${body}`;
  return async (_, scene) => {
    const page = (scene.page = { text, served: 0 });
    scene.relay.cutAll();
    await until(() => page.served > 0);
    await sleep(1_000);
    scene.page = undefined;
  };
}

/** Each outage is much shorter than the call's time, but their sum is longer. */
async function separateOutages(_: Chunk, scene: Scene): Promise<void> {
  for (let n = 0; n < 3; n++) {
    const { tries } = scene;
    await outage(scene.relay, 0.35 * scene.callMs);
    await until(() => scene.tries > tries);
    await sleep(2_000);
  }
}
