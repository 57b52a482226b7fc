// Runs a program once, with plain promises, in a process that never dies. It shares no code with Skein.

import { Random } from "../simulator/random.ts";
import { Outside } from "./outside.ts";
import {
  attempts,
  earlyEvents,
  runProgram,
  type Act,
  type Calls,
  type Program,
} from "./programs.ts";
import type { Site } from "./versions.ts";

export interface Run {
  /** Undefined if the run never ended. */
  readonly end: { readonly result: unknown } | { readonly failure: string } | undefined;
  readonly outside: Outside;
}

/** Either racer may win a close race, so the reference is told the winners. */
export async function runReference(
  program: Program,
  winners: ReadonlyMap<string, number>,
): Promise<Run & { readonly sites: Site[] }> {
  const outside = new Outside(new Random("reference"));
  const sites: Site[] = [];
  const calls = listing(callsIn(outside, winners), sites);
  let end: Run["end"];
  for (const event of earlyEvents(program)) outside.send(event);
  void runProgram({ program, id: "n" }, calls).then((result) => (end = { result }));
  await outside.clock.run(() => end !== undefined);
  const sent = ({ name, type }: Site) => type === "wait" && outside.sent.has(name);
  return { end, outside, sites: sites.map((site) => ({ ...site, isSent: sent(site) })) };
}

/** Lists the calls that every run makes if its races have the same winners. */
function listing(calls: Calls, sites: Site[]): Calls {
  const listed = <T>(site: Site, promise: T) => {
    if (!site.name.includes(" poll ")) sites.push(site);
    return promise;
  };
  return {
    ...calls,
    step: (name, act) =>
      listed(
        {
          name,
          type: "step",
          isRetried: act.failures !== undefined,
          fails: act.failures === Infinity,
          isStopped: act.backoffMs !== undefined,
        },
        calls.step(name, act),
      ),
    sleep: (name, ms) => listed({ name, type: "sleep" }, calls.sleep(name, ms)),
    waitFor: (name, ms) => listed({ name, type: "wait" }, calls.waitFor(name, ms)),
    invoke: (name, children) => listed({ name, type: "invoke" }, calls.invoke(name, children)),
  };
}

function callsIn(outside: Outside, winners: ReadonlyMap<string, number>): Calls {
  const { clock } = outside;
  /** True for an event that has arrived, and null for a wait that is over. */
  const decided = new Map<string, true | null>();
  const waiters = new Map<string, (value: true | null) => void>();
  const decide = (name: string, value: true | null) => {
    if (!decided.has(name)) decided.set(name, value);
    waiters.get(name)?.(decided.get(name) ?? null);
    return decided.get(name);
  };
  outside.send = (name) => {
    outside.sent.add(name);
    if (!decide(name, true)) outside.note(`${name} refund`);
  };
  const steps = new Map<string, Promise<string>>();
  const backOff = (name: string, ms: number) =>
    Promise.race([clock.pause(ms), new Promise((resolve) => waiters.set(name, resolve))]);
  const step = async (name: string, act: Act): Promise<string> => {
    for (let tries = 1; ; tries++) {
      try {
        if (act.nested) await step(act.nested, act.inner ?? { after: act.after });
        return await outside.perform(name, act);
      } catch (error) {
        if (act.backoffMs && !decided.has(name)) await backOff(name, act.backoffMs);
        if (tries === attempts || (act.backoffMs && decided.has(name))) throw error;
      }
    }
  };
  const calls: Calls = {
    step(name, act) {
      const running = step(name, act);
      steps.set(name, running);
      return running;
    },
    read: (_, kind) => clock.pause(outside.readMs(kind) ?? 0),
    limit: (act) => act(),
    sleep: (_, ms) => clock.pause(ms),
    waitFor: (name, ms) =>
      new Promise((resolve) => {
        waiters.set(name, resolve);
        clock.after(decided.has(name) ? 0 : ms, () => decide(name, null));
      }),
    stopWaiting: async (name) => decide(name, null) ?? steps.get(name)?.catch(() => null) ?? null,
    invoke: (_, children) => Promise.all(children.map((child) => runProgram(child, calls))),
    async race(id, racers) {
      const winner = winners.get(id) ?? 0;
      await racers[winner];
      return winner;
    },
    leave() {},
  };
  return calls;
}
