// Finds the loopback addresses of listening masters that share this data directory and this machine.
//
// The journal has only their addresses for other machines. Such an address may not work from here: a laptop
// changes networks, a router does not forward inward, or a program is too old for TLS.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { State } from "../../../core/state.ts";
import { writeWholeSync } from "../../../lib/files/whole-file.ts";
import { leftAddresses, mastersDir } from "../../../locations/master-addresses.ts";
import { networkId } from "../../../lib/network-id.ts";

interface Process {
  readonly id: string;
  readonly incarnation: string;
}

export class Neighbors {
  readonly #root: string;
  #network: string | undefined;

  constructor(root: string) {
    this.#root = root;
  }

  /** Records which process owns the address file, and which loopback interface it refers to. Each container has its own. */
  publish(own: Process): void {
    writeWholeSync(this.#fileOf(own), this.#lineOf(own));
  }

  /** Returns the best address, from this machine, of the master that the journal has at `address`. */
  nearest(address: string, { leader, masters }: State, own: Process & { addresses: string[] }) {
    if (!address.startsWith("https:")) return address;
    const all = [own, ...(leader ? [leader] : []), ...masters.values()];
    const master = all.find(({ addresses }) => addresses.includes(address));
    if (!master) return address;
    // The leader's entry keeps the address of its election, while its record follows a change.
    return this.#loopbackOf(master) ?? masters.get(master.id)?.addresses[0] ?? address;
  }

  #loopbackOf(master: Process): string | undefined {
    try {
      if (readFileSync(this.#fileOf(master), "utf8") !== this.#lineOf(master)) return undefined;
    } catch {
      return undefined; // That master has never listened in this directory.
    }
    return leftAddresses(this.#root).find(({ id }) => id === master.id)?.url;
  }

  #fileOf({ id }: Process): string {
    return join(mastersDir(this.#root), id, "listening");
  }

  #lineOf({ incarnation }: Process): string {
    this.#network ??= networkId();
    return `${incarnation} ${this.#network}\n`;
  }
}
