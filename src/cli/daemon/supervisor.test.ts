import { expect, test } from "vitest";
import type { Child, Exit, Ready } from "./children.ts";
import { failuresMax, Supervisor, type Service } from "./supervisor.ts";

const killed: Exit = { code: 1, how: "killed by SIGKILL" };
const refused: Exit = { code: 5, how: "exit code 5" };

/** A master or worker whose process exits when the test says so. */
class FakeService implements Service {
  readonly kind: Service["kind"];
  readonly id: string;
  starts = 0;
  child!: Child;
  end: (exit: Exit, more?: { readonly hasLeft: boolean }) => void = () => {};

  constructor(kind: Service["kind"], id: string) {
    this.kind = kind;
    this.id = id;
    this.startAgain();
  }

  startAgain(): Child {
    const exited = Promise.withResolvers<Exit>();
    const ready: Ready = {};
    const child = {
      name: `${this.kind} ${this.id}`,
      pid: ++this.starts,
      ready: Promise.resolve(ready),
      lives: true,
      hasLeft: false,
      exited: exited.promise,
      kill: () => {},
      announceEnd: () => {},
      release: () => {},
    };
    this.end = (exit, { hasLeft } = { hasLeft: false }) => {
      child.hasLeft = hasLeft;
      exited.resolve(exit);
    };
    return (this.child = child);
  }
}

function revive(services: readonly FakeService[], healthyMs = 60_000) {
  const waits: (number | undefined)[] = [];
  const left: string[] = [];
  const back: string[] = [];
  const ending = new AbortController();
  const supervisor = new Supervisor({
    services: () => services,
    signal: ending.signal,
    onEnd: (_child, _exit, waitMs) => waits.push(waitMs),
    onLeave: ({ child }) => left.push(child.name),
    onBack: ({ id }) => back.push(id),
    timing: { firstMs: 1, maxMs: 4, healthyMs },
  });
  for (const service of services) supervisor.watch(service);
  /** Ends the current process and waits for the restart. */
  const again = async (service: FakeService, exit = killed) => {
    const { starts } = service;
    service.end(exit);
    await expect.poll(() => service.starts, { interval: 1 }).toBe(starts + 1);
  };
  return { supervisor, ending, waits, left, back, again };
}

test("who dies is started again, each time after a longer wait", async () => {
  const master = new FakeService("master", "m1");
  const { waits, back, again } = revive([master]);
  for (let n = 1; n < failuresMax; n++) await again(master);
  expect(waits).toEqual([1, 2, 4, 4]);
  expect(back).toHaveLength(failuresMax - 1);
});

test("who had worked for a while is started again at once", async () => {
  const master = new FakeService("master", "m1");
  const { waits, again } = revive([master], 0);
  for (let n = 0; n < 2 * failuresMax; n++) await again(master);
  expect(new Set(waits)).toEqual(new Set([1]));
});

test("it is over when none of a kind can be brought back, with the last one's exit code", async () => {
  const services = ["w1", "w2"].map((id) => new FakeService("worker", id));
  const [first, second] = services as [FakeService, FakeService];
  const { supervisor, again, waits } = revive([...services, new FakeService("master", "m1")]);
  // One worker keeps being restarted as long as the other is running.
  for (let n = 0; n < 2 * failuresMax; n++) await again(first);
  for (let n = 1; n < failuresMax; n++) await again(second);
  second.end(refused);
  expect(await supervisor.lost).toEqual({ kind: "worker", exit: refused });
  expect(waits.at(-1)).toBeUndefined();
});

test("a drained worker is neither restarted nor counted as a failure", async () => {
  const worker = new FakeService("worker", "w1");
  const { left } = revive([worker]);
  worker.end({ code: 0, how: "exit code 0" }, { hasLeft: true });
  await expect.poll(() => left).toEqual(["worker w1"]);
  expect(worker.starts).toBe(1);
});

test("nothing is started any more once the cluster ends", async () => {
  const master = new FakeService("master", "m1");
  const { ending, waits } = revive([master]);
  master.end(killed);
  await expect.poll(() => waits).toHaveLength(1);
  ending.abort();
  const { starts } = master;
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(master.starts).toBe(starts);
});
