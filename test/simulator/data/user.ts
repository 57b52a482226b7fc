// A user who uploads files, keeps and removes names, and frees the results of jobs.

import type { Request } from "../../../src/core/machine.ts";
import { SimApi } from "../api.ts";
import type { SimData } from "../world.ts";
import { blobOf } from "./knobs.ts";
import { longMs } from "./places.ts";

const names = ["genome", "model", "index"];
const owner = { by: "sim", anyOwner: true, key: null };

export class DataUser {
  readonly #data: SimData;
  readonly #api: SimApi;

  constructor(data: SimData) {
    this.#data = data;
    this.#api = new SimApi(data.world, "user");
  }

  act(): void {
    const { random } = this.#data;
    const what = random.between(0, 7);
    if (what === 0) this.#upload(this.#data.drawResult());
    else if (what === 1) this.#keep(this.#data.drawInput());
    else if (what <= 3) this.#ask({ kind: "removeName", name: random.pick(names), ...owner });
    else this.#freeJobs(0.3);
  }

  freeAll(): void {
    const { shadow } = this.#data.world.checker;
    for (const name of shadow.names.keys()) this.#ask({ kind: "removeName", name, ...owner });
    this.#freeJobs(1);
  }

  #freeJobs(share: number): void {
    const { world, random } = this.#data;
    const { shadow, jobs } = world.checker;
    const users = [...shadow.jobs.values()].filter(({ payloads }) => payloads.size > 0);
    for (const job of [...shadow.kept.keys(), ...users.map(({ number }) => number)]) {
      const { id = "", ended } = jobs.get(job) ?? {};
      if (ended && random.chance(share)) this.#ask({ kind: "freeResults", job, id });
    }
  }

  #keep(hash: string | undefined): void {
    if (hash === undefined) return;
    const { random } = this.#data;
    const kept = {
      name: random.pick(names),
      value: `"${hash}"`,
      forMs: random.pick([this.#data.places ? longMs : 0, 5_000]),
    };
    this.#ask({ kind: "keep", namespace: "default", payloads: [hash], ...kept, ...owner });
  }

  #upload(hash: string): void {
    const data = this.#data;
    const { parts, process } = data.world.leader?.life ?? {};
    const [place] = parts?.blobs?.destinationsFor(blobOf(hash).size) ?? [];
    const worker = data.world.workers.find(({ node }) => node === place?.id);
    if (!worker || !data.isUp(worker) || worker.life?.data?.arrived(hash) !== true) return;
    process?.later(data.world.knobs.latencyMs, "uploaded", () =>
      parts?.blobs?.secure({ hash }, (isSecured) => {
        if (!isSecured) return;
        data.counts.uploads++;
        if (data.random.chance(0.5)) this.#keep(hash);
      }),
    );
  }

  #ask(request: Request): void {
    this.#api.call(
      () => request,
      () => {},
      () => {},
    );
  }
}
