/**
 * `npm run bench -- fleet [--quick] [--only join,tls,payloads,worker,token,leader]`
 *
 * Measures a cluster on several hosts, which are network namespaces joined by veth pairs. It needs root. The hosts
 * share this machine's cores, disk and clock, and their link has no delay.
 */
import { writeFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { mayNetwork } from "../../test/tools/hosts.ts";
import { describeMachine } from "../machine.ts";
import { formatRows, type Row } from "../rows.ts";
import { leaderSilent, payloadCopies, tokenEnded } from "./three-hosts.ts";
import { joining, tlsAgainstPlain, workerKilled } from "./two-hosts.ts";

export async function runFleet(args: readonly string[]): Promise<void> {
  const options = { quick: { type: "boolean" }, only: { type: "string" } } as const;
  const { quick, only } = parseArgs({ args: [...args], options }).values;
  if (!mayNetwork) throw new Error("This benchmark needs Linux, root, iproute2 and nftables.");
  const measures = new Map([
    ["join", () => joining(5)],
    ["tls", () => tlsAgainstPlain(quick ? 3 : 15)],
    ["payloads", () => payloadCopies(5)],
    ["worker", () => workerKilled(quick ? 5 : 100)],
    ["token", () => tokenEnded(5)],
    ["leader", () => leaderSilent(quick ? 4 : 50)],
  ]);
  const rows: Row[] = [];
  for (const name of only?.split(",") ?? measures.keys()) {
    const measure = measures.get(name);
    if (!measure)
      throw new Error(`--only takes ${[...measures.keys()].join(", ")}, not "${name}".`);
    console.error(`fleet: ${name} …`);
    rows.push(await measure());
  }
  const machine = describeMachine();
  console.log(`\n${formatRows(rows)}\n\nMachine: ${machine}.`);
  if (quick || only) return;
  const text = JSON.stringify({ date: new Date().toISOString(), machine, rows }, null, 2);
  await writeFile(new URL("../results/fleet.json", import.meta.url), `${text}\n`);
}
