// Connects a worker's agent to the masters: sessions, HTTP requests and requests for logs. A worker in its own process
// (worker.ts) and one inside an application (hosted/) differ only in what they give the agent beyond this.

import { delay } from "../lib/abort.ts";
import { systemClock } from "../lib/clock.ts";
import type { MasterMessage } from "../protocol/messages.ts";
import { Agent, type AgentOptions, type AgentPorts } from "./agent/agent.ts";
import { LogPush } from "./logs/log-push.ts";
import { LogRequests, type LogRequestsOptions } from "./logs/log-requests.ts";
import { MasterHttp } from "./payloads/master-http.ts";
import type { SeenPosition } from "./sessions/seen.ts";
import type { SessionNumber } from "./sessions/session.ts";
import { MasterConnections, type MasterConnectionsOptions } from "./sessions/sessions.ts";

export interface LeaderLinkOptions
  extends
    Omit<MasterConnectionsOptions, "clock" | "onMessages" | "onClosed" | "onOlderCopy">,
    Pick<LogRequestsOptions, "readLog"> {
  readonly seen: SeenPosition;
  /** Delays the events of all sessions, in order, while the worker cannot register yet. */
  readonly whenReady?: (act: () => void) => void;
  /** Called each time a leader has accepted the worker's registration. */
  readonly onRegistered: (url: string) => void;
  /** The cluster was restored from an older copy, so this incarnation must end. */
  readonly onOlderCopy: (reason: string) => void;
}

type OwnPorts = "clock" | "log" | "send" | "close" | "isSilent" | "defer" | "position";

export class LeaderLink implements AsyncDisposable {
  readonly sessions: MasterConnections;
  readonly http: MasterHttp;
  readonly logPush: LogPush;
  readonly #o: LeaderLinkOptions;
  readonly #logs: LogRequests;
  #agent: Agent | undefined;

  constructor(options: LeaderLinkOptions) {
    const { dialer, log, readLog, whenReady = (act) => act() } = options;
    this.#o = options;
    const sessions = (this.sessions = new MasterConnections({
      ...options,
      clock: systemClock,
      onMessages: (session, messages) => whenReady(() => this.#receive(session, messages)),
      onOlderCopy: (reason) => {
        if (this.#agent?.hasLeader) return false;
        options.onOlderCopy(reason);
        return true;
      },
      onSilence: () => this.#agent?.silenceChanged(),
      onClosed: (session) => {
        // Whatever broke the session has probably broken the pooled connections too.
        this.http.renew();
        whenReady(() => {
          this.#agent?.closed(session);
          this.#logs.closed(session);
        });
      },
    }));
    this.http = new MasterHttp({
      urls: { leader: () => sessions.urlOf(this.leader), all: () => sessions.urls(this.leader) },
      get token() {
        return sessions.token;
      },
      dialer,
      log,
    });
    this.logPush = new LogPush(() => sessions.token, dialer);
    this.#logs = new LogRequests({
      readLog,
      send: (session, chunks) => sessions.send(session, chunks),
      bufferedBytes: (session) => sessions.bufferedBytes(session),
    });
  }

  /** The session whose orders the agent obeys. */
  get leader(): SessionNumber | undefined {
    return this.#agent?.leader;
  }

  /** Call this once, before the sessions start. */
  createAgent(options: AgentOptions, ports: Omit<AgentPorts, OwnPorts>): Agent {
    const { identity, seen, log } = this.#o;
    const agent = new Agent(options, {
      ...ports,
      clock: systemClock,
      log,
      send: (session, messages) => this.sessions.send(session, messages),
      close: (session, reason) => this.sessions.close(session, reason),
      isSilent: (session) => this.sessions.isSilent(session),
      defer: (fire) => void setImmediate(fire),
      position: () => seen.position,
    });
    identity.seen = () => ({ position: seen.position, term: agent.term });
    return (this.#agent = agent);
  }

  /** Registers again, because the manifest or the limits have changed. */
  renew(reason: string): void {
    this.sessions.renew(this.leader, reason);
  }

  #receive(session: SessionNumber, messages: readonly MasterMessage[]): void {
    const agent = this.#agent;
    if (!agent) return;
    for (const message of messages) {
      if (message.kind === "logRequest" || message.kind === "logStop") {
        this.#logs.receive(session, message);
      }
    }
    if (session === agent.leader) this.#o.seen.follow(agent.term, messages);
    agent.receive(session, messages);
    // Otherwise this worker's pings would keep that master waiting for tasks that never start.
    if (session !== agent.leader && messages.some(({ kind }) => kind === "start"))
      this.sessions.close(session, "it assigned tasks, but this worker follows another leader");
    if (session !== agent.leader || !messages.some(({ kind }) => kind === "verdict")) return;
    const url = this.sessions.urlOf(session);
    if (url !== undefined) this.#o.onRegistered(url);
  }

  /** Notifies the leader that nothing runs here anymore, and closes the sessions after `ms`. */
  async sayGoodbye(reason: string, ms: number): Promise<void> {
    this.sessions.dialNoMore();
    this.#agent?.goodbye(reason);
    await delay(ms);
    this.sessions.stop(reason);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.http[Symbol.asyncDispose]();
    await this.logPush[Symbol.asyncDispose]();
  }
}
