// Tracks the masters that a client knows, and the one that it currently uses.
//
// - Configured addresses are never dropped. A learned address is dropped if it turns out not to be a master
//   of this cluster, which can happen on the other side of a tunnel.
// - If the set of masters changes, a learned address is dropped when it is no longer listed (M6). Few clients ask
//   for that list again, so those that have failed also give way to a leader at a new address.
// - When several calls fail on the same master, the list advances once rather than once per call.
// - If the leader's own address fails, the list continues after the master that named it. The leader may still
//   be reachable at another configured address, such as a forwarded port.

import { originOf } from "./address.ts";
import { parseToken } from "../protocol/access/token.ts";
import { SkeinError } from "../protocol/errors.ts";
import { clientLimits } from "../protocol/limits/clients.ts";

export class MasterList {
  #urls: readonly string[];
  readonly #given: ReadonlySet<string>;
  readonly #wrong = new Set<string>();
  readonly #failed = new Set<string>();
  readonly #accepts: (origin: string) => boolean;
  #current: string;
  #comeAndGo = false;
  /** The master that named the current one, if the current one is not configured. */
  #namedBy: string | undefined;

  constructor(given: readonly string[], accepts: (origin: string) => boolean = () => true) {
    this.#accepts = accepts;
    this.#urls = [...new Set(given.map(checkOrigin))];
    const [first] = this.#urls;
    if (first === undefined) throw new SkeinError("usage", "A client needs at least one master.");
    this.#given = new Set(this.#urls);
    this.#current = first;
  }

  get current(): string {
    return this.#current;
  }

  get all(): readonly string[] {
    return this.#urls;
  }

  get size(): number {
    return this.#urls.length;
  }

  /** Moves to the next master, unless another call already has. */
  leave(url: string): void {
    if (url !== this.#current) return;
    const after = this.#urls.indexOf(this.#namedBy ?? url) + 1;
    const inTurn = [...this.#urls.slice(after), ...this.#urls.slice(0, after)];
    this.#current = inTurn.find((one) => one !== url) ?? url;
    this.#namedBy = undefined;
  }

  /** Leaves a master that could not be reached. */
  failed(url: string): void {
    if (this.#urls.includes(url)) this.#failed.add(url);
    this.leave(url);
  }

  /** Drops all other learned addresses, in a cluster whose set of masters changes. */
  keepOnly(urls: readonly string[]): void {
    this.#comeAndGo = true;
    const kept = new Set(urls.map(originOf));
    this.#urls = this.#urls.filter((url) => kept.has(url) || this.#given.has(url));
    this.#failed.clear();
    if (!this.#urls.includes(this.#current)) this.leave(this.#current);
  }

  /** Switches to the leader that `from` named. Returns false if that is `from` itself or is unusable. */
  follow(from: string, leader: string): boolean {
    this.#failed.delete(from);
    const mayDrop = this.#comeAndGo || this.size >= clientLimits.mastersKnownMax;
    if (mayDrop && this.#usable([leader]).some((url) => !this.#urls.includes(url))) {
      const room = Math.max(1, clientLimits.mastersKnownMax - this.#given.size - 1);
      this.keepOnly(this.#urls.filter((url) => !this.#failed.has(url)).slice(-room));
    }
    const [origin] = this.learn([leader]);
    if (origin === undefined || origin === from) return false;
    this.#current = origin;
    this.#namedBy = this.#given.has(origin) ? undefined : from;
    return true;
  }

  /** Adds addresses and returns the usable ones. */
  learn(urls: readonly string[]): readonly string[] {
    const usable = this.#usable(urls);
    this.#urls = [...new Set([...this.#urls, ...usable])].slice(
      0,
      Math.max(this.#given.size, clientLimits.mastersKnownMax),
    );
    return usable.filter((origin) => this.#urls.includes(origin));
  }

  #usable(urls: readonly string[]): string[] {
    const origins = urls.flatMap((url) => originOf(url) ?? []);
    return origins.filter((origin) => this.#accepts(origin) && !this.#wrong.has(origin));
  }

  /** Drops an address that did not respond like our master. Returns false, and keeps it, if it was configured. */
  isWrong(url: string): boolean {
    if (this.#given.has(url)) return false;
    this.leave(url);
    this.#wrong.add(url);
    this.#urls = this.#urls.filter((one) => one !== url);
    return true;
  }
}

function checkOrigin(master: string): string {
  const origin = originOf(master);
  if (origin !== undefined) return origin;
  // It is not quoted, because it may contain a password.
  throw new SkeinError("usage", "One of `masters` is not a valid master address.", {
    hint: "Use the form http://host:port, without a path.",
  });
}

/** A token from `--via` has no pin by which to recognize other masters, so it goes only to the given URLs. */
export function isForProxy(token: string | undefined, masters: readonly string[]): boolean {
  const parts = parseToken(token ?? "");
  if (!parts || parts.pin !== undefined) return false;
  return masters.some((url) => /^https:/i.test(url));
}
