/** The masters that the cases share, and a worker and an observer that reach them directly. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { createClient, type Client } from "skein/client";
import { createWorker, defineTask } from "skein/worker";
import { hashOfToken } from "../../src/cli/connection/invitation.ts";
import { newToken } from "../../src/protocol/access/token.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { numbered } from "./api.ts";

export type Terms = Omit<Parameters<Client["makeToken"]>[0], "name" | "hash">;
export type Site = Awaited<ReturnType<typeof openSite>>;

export async function openSite(masters: number, hasTls: boolean) {
  const masterArgs = hasTls ? ["--listen", "127.0.0.1"] : [];
  const cluster = await ProcessCluster.start({ masters, workers: 0, masterArgs });
  const { urls, token, dir } = cluster;
  const admin = createClient({ masters: urls, token, accepts: () => false });
  const { pin } = await admin.whoami();
  const read = (file: string) => readFileSync(join(dir, file));
  const secureContext = hasTls
    ? createSecureContext({ key: read("tls.key"), cert: read("tls.pem") })
    : undefined;

  const gates = new Map<string, Promise<void>>();
  const gated = defineTask({
    name: "gated",
    async run(id: string, ctx) {
      for (const value of numbered("early")) ctx.emit(value);
      await gates.get(id);
      for (const value of numbered("late")) ctx.emit(value);
      return `result of ${id}`;
    },
  });
  const worker = createWorker({ app: "shop", url: urls.join(), token, callTimeout: "1m" });
  worker.handle(gated).handle(defineTask({ name: "idle", run: () => null }));
  worker.handle(defineTask({ name: "broken", run: () => Promise.reject(new Error("down")) }));
  await worker.setConcurrency({ queue: "default" }, 200).start();

  return {
    cluster,
    admin,
    jobs: worker.jobs,
    secureContext,
    /** Starts a job that ends when `gate` resolves. */
    async startGated(id: string, gate: Promise<void>): Promise<void> {
      gates.set(id, gate);
      await worker.jobs.enqueue("gated", id, { id });
    },
    async newToken(
      name: string,
      isPinned: boolean,
      terms: Terms = { role: "admin" },
    ): Promise<string> {
      const text = newToken((isPinned && pin) || undefined);
      await admin.makeToken({ name, ...terms, hash: hashOfToken(text) });
      return text;
    },
    async [Symbol.asyncDispose]() {
      await worker.close({ grace: 0 });
      await cluster[Symbol.asyncDispose]();
    },
  };
}
