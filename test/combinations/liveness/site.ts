// The processes of one seed, and what a user can ask them. The user's requests arrive on a second port of each master,
// as if from its own machine, so that no partition affects them.

import { createClient, type Client } from "../../../src/client/client.ts";
import { namedJobsOf } from "../../../src/client/named/over-client.ts";
import { Dialer } from "../../../src/lib/tls/dialer.ts";
import { nodeTransport } from "../../../src/link/node-transport.ts";
import { createProducer, type Producer } from "../../../src/producer/producer.ts";
import type { StatusView } from "../../../src/protocol/views.ts";
import { Host, type App } from "../host.ts";
import { startMaster, token, type RunningMaster } from "../master.ts";
import type { Report } from "../report.ts";
import { closeAllServers, VirtualServer } from "../virtual-network.ts";
import { pause } from "../virtual-time.ts";
import { appTasks, type Job } from "./app.ts";
import { Database } from "./database.ts";
import { Outside } from "./outside.ts";

export interface Layout {
  readonly masters: number;
  readonly hosts: number;
  readonly isPostgres: boolean;
  readonly limits: NonNullable<App["limits"]>;
}

const responseMsMax = 8_000;

export class Site {
  readonly outside = new Outside();
  readonly database = new Database();
  /** The first one is elected first. */
  readonly masters: RunningMaster[] = [];
  readonly hosts: Host[] = [];
  readonly client: Client;
  readonly jobs: Producer;
  readonly #localUrls: string[] = [];
  readonly #transport = nodeTransport(new Dialer(), 8).transport;
  readonly #layout: Layout;
  readonly #report: Report;

  constructor(layout: Layout, report: Report) {
    this.#layout = layout;
    this.#report = report;
    for (let i = 0; i < layout.masters; i++) {
      const local = new VirtualServer((socket) =>
        this.masters[i]?.server.emit("connection", socket),
      );
      this.#localUrls.push(`http://127.0.0.1:${local.listen(0).address().port}`);
    }
    this.client = createClient({ masters: this.#localUrls, token, transport: this.#transport });
    this.jobs = producerOn(this.client);
  }

  async start(): Promise<void> {
    for (let i = 0; i < this.#layout.masters; i++) await this.#startMaster(i, 0);
    const access = { masters: this.masters.map(({ url }) => url), token };
    for (let i = 1; i <= this.#layout.hosts; i++) {
      const { transport } = nodeTransport(new Dialer(), 8);
      const jobs = producerOn(createClient({ ...access, transport }));
      const tasks = () => appTasks(this.outside, () => jobs, this.#report);
      const host = new Host(`w${i}`, 1, access, { tasks, limits: this.#layout.limits });
      this.hosts.push(host);
      await host.accepted.promise;
    }
  }

  async #startMaster(i: number, port: number): Promise<void> {
    const journal = this.database.connect(this.#layout.isPostgres);
    this.masters[i] = await startMaster({ id: `m${i + 1}`, journal, port, report: this.#report });
    while (!this.masters.some(({ parts }) => parts.loop.leads)) await pause(20);
  }

  async restartMaster(): Promise<void> {
    this.#report.say("the master restarts");
    const [master] = this.masters.splice(0, 1);
    master?.kill();
    await pause(100);
    await this.#startMaster(0, master?.port ?? 0);
  }

  /** Resolves to the id that Skein has given the job. */
  async enqueue(job: Job, after?: string): Promise<string> {
    const { id, task, options } = job;
    this.outside.unfinished.add(id);
    const enqueued = await this.jobs.enqueue(task, job, {
      ...options,
      id,
      ...(after !== undefined && { after: [{ id: after, on: "ended" }] }),
    });
    return enqueued.jobId;
  }

  /** The first line of the leader's status. */
  async verdict(): Promise<string> {
    for (const url of this.#localUrls) {
      const { status, text } = await this.#get(`${url}/v1/status`);
      const view: StatusView | undefined = status === 200 ? JSON.parse(text) : undefined;
      if (view?.master.leads) return view.verdict;
    }
    return "No leader responds.";
  }

  /** Whether the journal has the alert that hooks and Prometheus follow. */
  get hasStallAlert(): boolean {
    return this.masters.some(({ parts }) =>
      parts.loop.peek(({ alerts }) =>
        [...alerts.values()].some(({ name }) => name === "WorkStalled"),
      ),
    );
  }

  /** How many masters pass a probe. */
  async passing(probe: "/readyz" | "/livez"): Promise<number> {
    const responses = await Promise.all(this.#localUrls.map((url) => this.#get(url + probe)));
    return responses.filter(({ status }) => status === 200).length;
  }

  async #get(url: string): Promise<{ status: number; text: string }> {
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), responseMsMax);
    const headers = { authorization: `Bearer ${token}` };
    try {
      const request = {
        method: "GET",
        url,
        headers,
        body: undefined,
        signal: late.signal,
        silenceMs: responseMsMax,
      } as const;
      const response = await this.#transport(request);
      return { status: response.status, text: await response.text() };
    } catch (error) {
      return { status: 0, text: String(error) };
    } finally {
      clearTimeout(timer);
    }
  }

  async stop(): Promise<void> {
    for (const host of this.hosts) host.close(0);
    await Promise.all(this.hosts.map(({ exited }) => exited.promise));
    for (const master of this.masters) master.kill();
    closeAllServers();
    await pause(100);
  }
}

function producerOn(client: Client): Producer {
  return createProducer({ skein: Object(namedJobsOf(client)), callTimeout: "30m" });
}
