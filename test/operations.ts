// Maps HTTP requests and client methods to API operations.

import { createClient, type WrittenMethod } from "../src/client/client.ts";
import type { Client } from "../src/client/index.ts";
import { layouts } from "../src/client/route-methods.ts";
import { routes, type RouteName } from "../src/protocol/routes.ts";

const patterns = Object.entries(routes).map(([name, { method, path }]) => {
  const pattern = path.replaceAll(/\/:[a-z]+/g, "/[^/]+");
  return [name as RouteName, new RegExp(`^${method} ${pattern}$`)] as const;
});

/** Looks a request up in the route table. Returns undefined if no route matches. */
export function operationOf(method: string, url: string): RouteName | undefined {
  const asked = `${method} ${new URL(url, "http://m").pathname}`;
  return patterns.find(([, pattern]) => pattern.test(asked))?.[0];
}

/** Returns the operation that each client method requests. */
export async function operationsByCall(): Promise<ReadonlyMap<string, RouteName | undefined>> {
  const found = new Map<string, RouteName | undefined>();
  let calling = "";
  const client = createClient({
    masters: ["http://m"],
    token: "t",
    retryMs: 0,
    transport: async ({ method, url }) => {
      found.set(calling, operationOf(method, url));
      throw new Error("no master here");
    },
  });
  for (const [name, call] of Object.entries({
    ...derivedCallsOf(client),
    ...writtenCallsOf(client),
  })) {
    calling = name;
    await call().catch(() => {});
  }
  return found;
}

const hash = "a".repeat(64);
const first = (stream: AsyncIterable<unknown>) => stream[Symbol.asyncIterator]().next();

function derivedCallsOf(client: Client) {
  const calls = [...layouts].map(([name, { params }]) => {
    const call = (): Promise<unknown> => Object(client)[name](...params.map(() => "1"));
    return [name, call] as const;
  });
  return Object.fromEntries(calls);
}

/** A missing method is a compile error. */
function writtenCallsOf(client: Client) {
  return {
    submit: () => client.submit({ spec: { task: "t", code: { kind: "command", argv: ["x"] } } }),
    submitGroup: () => first(client.submitGroup({ specs: [], members: [] })),
    waitJobs: () => first(client.waitJobs({ jobs: [] })),
    part: () => client.part("4f2a", 0, "1\n"),
    job: () => client.job("4f2a"),
    cancelJob: () => client.cancelJob("4f2a"),
    retryJob: () => client.retryJob("4f2a"),
    taskStream: () => first(client.taskStream("4f2a", 0)),
    followJobs: () => first(client.followJobs({ tenant: "acme" })),
    namedStream: () => first(client.namedStream("order", "7")),
    outcomes: () => first(client.outcomes("4f2a")),
    results: () => first(client.results("4f2a")),
    waits: () => client.waits("4f2a"),
    passed: () => client.passed(["4f2a"]),
    why: () => client.why("4f2a", 0),
    logs: () => first(client.logs("4f2a", 0)),
    eventList: () => client.eventList(),
    // This stream reconnects until it is aborted.
    events: () => first(client.events({ signal: AbortSignal.timeout(100) })),
    masters: () => client.masters(),
    acknowledgeLoss: () => client.acknowledgeLoss(1),
    loginCode: () => client.loginCode(),
    forgetWorker: () => client.forgetWorker("w1"),
    declareTasks: () => client.request({ method: "POST", path: "/v1/apps/shop/tasks" }),
    enqueue: () => client.enqueue({ jobs: [] }),
    leave: () => client.leave(),
    tokens: () => client.tokens(),
    revokeTokens: () => client.revokeTokens("ci"),
    createToken: () => client.createToken({ name: "ci", role: "submitter" }),
    abandonTask: () => client.abandonTask("4f2a", 0),
    retryTask: () => client.retryTask("4f2a", 0),
    putPayload: () => client.putPayload(hash, new Uint8Array(1)),
    payload: () => client.payload(hash),
    payloadStream: () => first(client.payloadStream(hash)),
    putSmallPayloads: async () => client.putSmallPayloads?.([""]),
    smallPayloads: async () => client.smallPayloads?.([hash]),
    checkUpload: () => client.checkUpload({ hash }),
    upload: () => client.upload({ size: 0, open: async function* () {} }),
    taskImage: () => client.taskImage("4f2a", 0),
    kept: () => client.kept("genome"),
    nameInfo: () => client.nameInfo("genome"),
    keep: () => client.keep("genome", "1"),
    save: () => client.save(1, "1"),
    saved: () => client.saved(),
    steps: () => client.steps("4f2a"),
    sendNamedEvent: () => client.sendNamedEvent({ task: "order", id: "7" }, "paid"),
    attemptSteps: () => client.attemptSteps({ after: 0 }),
    removeName: () => client.removeName("genome"),
    waitForVersion: () => client.waitForVersion("web", 1),
    whatIf: () => client.whatIf({ workers: 1 }),
    schedule: () => client.schedule("nightly"),
    setSchedule: () =>
      client.setSchedule("nightly", {
        everyMs: 1_000,
        spec: { task: "t", code: { kind: "command", argv: ["x"] } },
      }),
    pauseSchedule: () => client.pauseSchedule("nightly", { paused: true }),
    removeSchedule: () => client.removeSchedule("nightly"),
    runSchedule: () => client.runSchedule("nightly"),
  } satisfies Record<Exclude<WrittenMethod, "request"> | "declareTasks", () => Promise<unknown>>;
}
