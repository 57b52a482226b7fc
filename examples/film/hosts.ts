/**
 * The demo on three hosts, which are network namespaces of this machine. Each runs a master, a worker and a
 * member of etcd. A fourth host runs film.ts against them, and the leader's host is cut off on the way.
 */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { Said } from "../../test/faults/tools.ts";
import { createToken, eventually } from "../../test/fleet/fleet.ts";
import { ThreeServers } from "../../test/fleet/three-servers.ts";
import { mayNetwork, Network, type Host } from "../../test/tools/hosts.ts";
import type { DemoOptions } from "./options.ts";

export const filmProgram = fileURLToPath(new URL("./film.ts", import.meta.url));
const hourMs = 3_600_000;

export async function filmOnHosts({ film, output }: DemoOptions): Promise<number> {
  if (!mayNetwork) throw new Error("--hosts needs Linux, root, iproute2 and nftables");
  await using network = await Network.make();
  const servers = await ThreeServers.start(network, { onTyped });
  const leader = await servers.leader();
  const desk = await network.add("desk");
  const env = await createToken(leader, "film");
  const picture = [`--frames=${film.frames}`, `--size=${film.size}`, `--samples=${film.samples}`];
  const args = [...picture, "--output", resolve(output), "--url", env.SKEIN_URL];
  const render = desk.startProgram(filmProgram, args, env);
  render.child.stdout?.pipe(process.stdout);
  render.child.stderr?.pipe(process.stderr);
  await partlyRendered(servers, render, 0.4);
  const victim = await servers.leader();
  network.cut(victim);
  console.log(`Cut off ${victim.name}, with the leader, a worker and an etcd member.`);
  console.log(
    `The master on ${(await servers.leader(servers.without(victim))).name} is now the leader.`,
  );
  return (await render.ended(hourMs)) ?? 1;
}

/** Waits until this share of the tiles is rendered, and returns the id of their job. */
export function partlyRendered(
  servers: ThreeServers,
  render: Said,
  share: number,
): Promise<string> {
  const client = servers.client(servers.hosts[0]);
  return eventually(async () => {
    if (render.child.exitCode !== null) throw new Error(`the film ended early\n${render.stderr}`);
    const { items } = await client.jobs();
    return items.find(
      ({ state, counts, tasks }) => state === "running" && counts.succeeded > tasks * share,
    )?.id;
  }, hourMs);
}

function onTyped({ name }: Host, words: readonly string[]): void {
  const short = words.map((word) => word.replace(/(?<=^skn_|\?).*/, "…"));
  console.log(`${name.padStart(8)}$ skein ${short.join(" ")}`);
}
