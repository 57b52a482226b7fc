// The film of the demo, on three hosts with etcd. The program checks every outcome and every frame itself.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { filmProgram, partlyRendered } from "../../examples/film/hosts.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { mayNetwork, Network } from "../tools/hosts.ts";
import { createToken, eventually } from "./fleet.ts";
import { ThreeServers } from "./three-servers.ts";

test.skipIf(!mayNetwork || findEtcd() === undefined)(
  "three hosts render the same film, whichever of them loses its power on the way (needs root, namespaces and etcd)",
  async () => {
    await using network = await Network.make();
    const servers = await ThreeServers.start(network);
    const desk = await network.add("desk");
    const env = await createToken(servers.hosts[0], "film");
    const films = new Set<string>();
    for (const victim of servers.hosts) {
      const output = join(desk.home, `without-${victim.name}.gif`);
      const picture = ["--frames", "12", "--size", "128", "--samples", "32"];
      const args = [...picture, "--output", output, "--url", env.SKEIN_URL];
      const render = desk.startProgram(filmProgram, args, env);
      const job = await partlyRendered(servers, render, 0.1);
      const client = servers.client(servers.without(victim)[0]);
      // On a busy machine a worker may be suspect for a while, and then gets no tile that it could lose.
      await eventually(async () => {
        const { items } = await client.workers({}, { strong: true });
        return items.some(
          ({ hostname, state, running }) =>
            hostname === victim.name && state === "active" && running > 0,
        );
      });
      await victim.powerOff();
      expect([await render.ended(300_000), render.stdout + render.stderr]).toEqual([
        0,
        expect.stringContaining("every task has one outcome, all frames are in order"),
      ]);
      expect((await client.job(job)).attemptsLost).toBeGreaterThan(0);
      films.add(readFileSync(output, "base64"));
      await servers.bringBack(victim);
    }
    expect(films.size).toBe(1);
  },
  900_000,
);
