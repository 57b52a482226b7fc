/**
 * Network partitions without root access. A TCP proxy (a gate) sits in front of every master and etcd member,
 * and rules decide which processes can reach it. The caller is identified by its source port in /proc, so all
 * processes use the same addresses, as on a real network.
 *
 * - `hold` acts like a partition: data and closes are delayed, and arrive once it heals. Unlike in a real
 *   partition, new connections are accepted, but stay silent.
 * - `cut` acts like a firewall or a failing middlebox: existing and new connections are reset.
 */
import { once } from "node:events";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** How a link treats the bytes in one direction. */
export type Flow = "pass" | "hold" | "cut";

export interface Rule {
  /** Process names, such as "m1", "w2", "etcd-0" or "client". The default is all. */
  readonly from?: readonly string[];
  readonly to?: readonly string[];
  /** The flow from the caller to the server. */
  readonly there: Flow;
  readonly back: Flow;
}

interface Flows {
  readonly there: Flow;
  readonly back: Flow;
}

const open: Flows = { there: "pass", back: "pass" };

export class Links implements Disposable {
  readonly #pids: () => ReadonlyMap<number, string>;
  readonly #gates: Gate[] = [];
  #rules: readonly Rule[] = [];

  /** `pids` maps pids to names. All other processes count as clients. */
  constructor(pids: () => ReadonlyMap<number, string>) {
    this.#pids = pids;
  }

  /** Creates a gate for the named process. `aim` sets its target later. */
  async gate(name: string): Promise<Gate> {
    const gate = new Gate(name, this);
    await gate.open();
    this.#gates.push(gate);
    return gate;
  }

  add(rule: Rule): void {
    this.#rules = [...this.#rules, rule];
    this.#apply();
  }

  heal(): void {
    this.#rules = [];
    this.#apply();
  }

  /** `from` is called only if a rule needs it, because finding a caller takes milliseconds. */
  flows(from: () => string, to: string): Flows {
    const rule = this.#rules.findLast(
      (one) => (one.to?.includes(to) ?? true) && (one.from?.includes(from()) ?? true),
    );
    return rule ?? open;
  }

  /** Names the process that has dialled the port `to` from the port `from`. */
  nameOf(from: number, to: number): string {
    return ownerOf(from, to, this.#pids()) ?? "client";
  }

  #apply(): void {
    for (const gate of this.#gates) gate.apply();
  }

  [Symbol.dispose](): void {
    for (const gate of this.#gates) gate.shut();
  }
}

export class Gate {
  readonly name: string;
  readonly #links: Links;
  readonly #passages = new Set<Passage>();
  #server: Server | undefined;
  #port = 0;
  #target = () => 0;

  constructor(name: string, links: Links) {
    this.name = name;
    this.#links = links;
  }

  get port(): number {
    return this.#port;
  }

  /** `target` returns the port behind the gate, or 0 while nothing listens there. */
  aim(target: () => number): void {
    this.#target = target;
  }

  /** Starts listening, on the same port as before if reopened. */
  async open(): Promise<void> {
    for (let tries = 0; !this.#server; tries++) {
      const server = createServer({ allowHalfOpen: true }, (socket) => this.#enter(socket));
      try {
        server.listen(this.#port, "127.0.0.1");
        await once(server, "listening");
        this.#server = server;
        // A listening TCP server's address is an AddressInfo.
        this.#port = (server.address() as AddressInfo).port;
      } catch (error) {
        // An outgoing connection may briefly occupy the port.
        if (tries === 50) throw error;
        await sleep(20);
      }
    }
  }

  /** Simulates a dead process by resetting connections and refusing new ones. */
  shut(): void {
    // `close` stops listening immediately. The connections are reset below, so there is no need to wait.
    this.#server?.close();
    this.#server = undefined;
    for (const passage of this.#passages) passage.reset();
  }

  apply(): void {
    for (const passage of this.#passages) passage.apply();
  }

  #enter(socket: Socket): void {
    const { remotePort = 0 } = socket;
    let name: string | undefined;
    const from = () => (name ??= this.#links.nameOf(remotePort, this.#port));
    const flows = () => this.#links.flows(from, this.name);
    const port = this.#target();
    if (flows().there === "cut" || flows().back === "cut" || port === 0) {
      reset(socket);
      return;
    }
    const target = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    const passage = new Passage(socket, target, flows);
    this.#passages.add(passage);
    socket.once("close", () => this.#passages.delete(passage));
  }
}

/** One connection: two lanes, each of which can be held. */
class Passage {
  readonly #sockets: readonly [Socket, Socket];
  readonly #lanes: readonly [Lane, Lane];
  readonly #flows: () => Flows;

  constructor(source: Socket, target: Socket, flows: () => Flows) {
    this.#sockets = [source, target];
    this.#flows = flows;
    this.#lanes = [
      new Lane(source, target, () => flows().there),
      new Lane(target, source, () => flows().back),
    ];
    source.setNoDelay(true);
    target.setNoDelay(true);
    this.apply();
  }

  apply(): void {
    const { there, back } = this.#flows();
    if (there === "cut" || back === "cut") this.reset();
    else for (const lane of this.#lanes) lane.apply();
  }

  reset(): void {
    for (const socket of this.#sockets) reset(socket);
  }
}

/** One direction of a connection. */
class Lane {
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #flow: () => Flow;
  /** How the source closed, if that has not been forwarded yet. */
  #ended: "no" | "end" | "reset" = "no";

  constructor(from: Socket, to: Socket, flow: () => Flow) {
    this.#from = from;
    this.#to = to;
    this.#flow = flow;
    from.on("data", (bytes) => {
      if (!to.destroyed && !to.write(bytes)) from.pause();
    });
    to.on("drain", () => this.apply());
    from.on("end", () => this.#end("end"));
    // A failure is followed by "close".
    from.on("error", () => {});
    from.on("close", () => this.#end(from.readableEnded ? "end" : "reset"));
  }

  apply(): void {
    if (this.#to.destroyed) return;
    if (this.#flow() !== "pass") this.#from.pause();
    else {
      this.#from.resume();
      this.#end(this.#ended);
    }
  }

  #end(how: "no" | "end" | "reset"): void {
    if (how === "no" || this.#ended === "reset") return;
    this.#ended = how;
    if (this.#flow() !== "pass" || this.#to.destroyed) return;
    if (how === "end") this.#to.end();
    else reset(this.#to);
  }
}

/** Resets immediately. `resetAndDestroy` alone would wait for pending writes. */
function reset(socket: Socket): void {
  if (socket.destroyed) return;
  socket.resetAndDestroy();
  socket.destroy();
}

/** Finds the process that owns the socket between these ports (Linux only). */
function ownerOf(from: number, to: number, pids: ReadonlyMap<number, string>): string | undefined {
  const inode = inodeOf(from, to);
  if (inode === undefined) return undefined;
  for (const [pid, name] of pids) {
    if (socketsOf(pid).includes(`socket:[${inode}]`)) return name;
  }
  return undefined;
}

/** Both ports must match, because the kernel gives one local port to connections with different targets. */
function inodeOf(from: number, to: number): string | undefined {
  const [local, remote] = [from, to].map(
    (port) => `0100007F:${port.toString(16).toUpperCase().padStart(4, "0")}`,
  );
  // The kernel writes the table page by page, and skips a line if sockets close in between.
  for (let tries = 0; tries < 5; tries++) {
    for (const line of readFileSync("/proc/net/tcp", "utf8").split("\n")) {
      if (!line.includes(` ${local} ${remote} `)) continue;
      const inode = line.trim().split(/\s+/)[9];
      if (inode !== "0") return inode;
    }
  }
  return undefined;
}

function socketsOf(pid: number): string[] {
  const folder = `/proc/${pid}/fd`;
  try {
    return readdirSync(folder).flatMap((fd) => {
      try {
        return [readlinkSync(`${folder}/${fd}`)];
      } catch {
        return []; // closed meanwhile
      }
    });
  } catch {
    return []; // ended meanwhile
  }
}
