// A user who deploys, rolls back, scales and removes services, and drains workers. After each deploy the user
// waits for its outcome, as `skein serve` does, and checks that it is true.

import { isDraining } from "../../../src/core/workers/worker.ts";
import type { SetServiceRequest } from "../../../src/core/services/change.ts";
import { needsRoom, replicasOf } from "../../../src/core/services/replicas.ts";
import { deployOutcome, rollbackTarget } from "../../../src/core/services/status.ts";
import type { AnswerOf, Request } from "../../../src/core/machine.ts";
import { SimApi } from "../api.ts";
import type { SimServices } from "../world.ts";
import { drawRange, drawVersion, plainVersion, programOf, type Change } from "./programs.ts";

const owner = { by: "sim", anyOwner: true };

export class ServiceUser {
  readonly #services: SimServices;
  readonly #api: SimApi;
  /** The requests that have been answered. A proxy or a script may send one again much later. */
  readonly #answered: Request[] = [];
  #n = 0;
  #asking = 0;
  #waiting = 0;

  constructor(services: SimServices) {
    this.#services = services;
    this.#api = new SimApi(services.world, "deployer");
  }

  /** No request is under way. */
  get isQuiet(): boolean {
    return this.#asking === 0;
  }

  /** Every deploy has been told its outcome. */
  get isDone(): boolean {
    return this.isQuiet && this.#waiting === 0;
  }

  act(): void {
    const { world, random, knobs } = this.#services;
    const name = random.pick(knobs.names);
    const service = world.checker.shadow.services.get(name);
    const what = random.between(0, knobs.isGentle ? 11 : 12);
    if (!service || what <= 2) this.#deploy(name);
    else if (what === 3) for (let i = 0; i < 2; i++) this.#deploy(name);
    else if (what <= 5) this.#rollBack(name, rollbackTarget(service));
    else if (what <= 7) this.#set(name, drawRange(random, knobs));
    else if (what <= 9) this.#drain();
    else if (what <= 11) this.#repeat();
    else if (random.chance(0.4)) this.remove(name);
  }

  #deploy(name: string): void {
    const { world, random, knobs } = this.#services;
    const isNew = !world.checker.shadow.services.has(name);
    // Most services begin well, so that later versions have calls to lose.
    const isPlain = isNew && random.chance(0.7);
    const version = isPlain ? plainVersion(++this.#n) : drawVersion(random, knobs, ++this.#n);
    this.#set(name, isNew ? { ...version, ...drawRange(random, knobs) } : version);
  }

  /** Deploys a version that no worker is large enough for. */
  overask(name: string): void {
    this.#set(name, {
      ...plainVersion(++this.#n),
      needs: { amounts: { memory: 20, card: 9_000 } },
    });
  }

  repair(name: string): void {
    this.#set(name, plainVersion(++this.#n));
  }

  #rollBack(name: string, version: number | null): void {
    if (version !== null) this.#set(name, { version });
  }

  remove(name: string): void {
    this.#ask({ kind: "removeService", name, ...owner, key: this.#key() });
  }

  #set(name: string, change: Change): void {
    const fresh = { id: "", key: this.#key() };
    this.#ask({ kind: "setService", name, namespace: "default", change, ...fresh, ...owner });
  }

  #key() {
    return { kind: "user", key: `service-${++this.#n}`, fingerprint: "" } as const;
  }

  #repeat(): void {
    const { random, counts } = this.#services;
    if (this.#answered.length === 0) return;
    counts.repeatedRequests++;
    this.#ask(random.pick(this.#answered.slice(-5)));
  }

  /** Drains or cordons one worker at a time, or takes that back. */
  #drain(): void {
    const { world, random } = this.#services;
    const workers = [...world.checker.shadow.workers.values()];
    if (workers.length === 0 || !this.isQuiet) return;
    const drained = workers.find(isDraining);
    const { number: worker, info } = drained ?? random.pick(workers);
    // A worker that was told to leave would return all new work.
    if (world.workers.some(({ node, life }) => node === info.id && life?.leaves)) return;
    const how = random.pick([
      { deadlineMs: 0, exit: false },
      { deadlineMs: 0, exit: true },
      { deadlineMs: 600_000, exit: false },
    ]);
    this.#ask({ kind: "drain", worker, ...how, undo: drained !== undefined });
  }

  #ask(request: Request): void {
    const { world, random } = this.#services;
    world.timeline.trace(`deployer: ${JSON.stringify(request)}`);
    this.#asking++;
    this.#api.insist(
      // A master draws the id for each request that it gets.
      () => (request.kind === "setService" ? { ...request, id: random.hex(16) } : request),
      () => {},
      (answer) => {
        this.#asking--;
        if (!answer.ok || request.kind === "drain") return;
        this.#answered.push(request);
        // The answer belongs to the request.
        if (request.kind === "setService") this.#taken(request, answer as AnswerOf<typeof request>);
      },
    );
  }

  // ── outcomes ───────────────────────────────────────────────────────────────────────────

  #taken({ name, change }: SetServiceRequest, answer: AnswerOf<SetServiceRequest>): void {
    if (!change.code || !answer.ok) return;
    const { world, checker } = this.#services;
    const program = programOf(change.code);
    const { job = 0, version = 0 } = checker.made.get(program) ?? {};
    const told = `"${program}" is told v${answer.version}, and made v${version}`;
    world.check(answer.version === version, `K8: the deploy of ${told}`);
    this.#waiting++;
    this.#await(name, version, job);
  }

  #await(name: string, version: number, job: number): void {
    const { world, checker, counts } = this.#services;
    const { shadow } = world.checker;
    const service = shadow.services.get(name);
    // The service has been removed, or has dropped this version.
    if (!service?.record.versions.some((one) => one.job === job)) return void this.#waiting--;
    const outcome = deployOutcome(shadow, service, version);
    const facts = checker.factsOf(job);
    const check = (isTrue: boolean, told: string) =>
      world.check(isTrue, `V2: the deploy of ${name} v${version} is told wrongly: ${told}`);
    if (outcome === "pending") {
      return void world.timeline.after(500, "deploy waits", () => this.#await(name, version, job));
    }
    this.#waiting--;
    if (outcome === "done") {
      const own = replicasOf(shadow, service).filter((one) => one.version === version);
      const ready = own.filter(({ state }) => state === "ready").length;
      const areAll = ready >= service.record.replicas.wanted || (ready > 0 && own.some(needsRoom));
      check(facts.wasReady && areAll, `it is done with ${ready} ready replicas`);
      counts.toldDone++;
    } else if (outcome.code === "start_failed") {
      check(facts.wasGivenUp, outcome.message);
      counts.toldFailed++;
    } else {
      check(facts.wasOvertaken, outcome.message);
      counts.toldReplaced++;
    }
  }
}
