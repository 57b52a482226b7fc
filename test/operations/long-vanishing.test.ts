// Every process and folder of a cluster on PostgreSQL is deleted. For more rounds: npm run soak:vanish
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "skein/client";
import { describe, expect, test } from "vitest";
import { filmProgram } from "../../examples/film/hosts.ts";
import { Said } from "../faults/tools.ts";
import { VanishingMachine } from "../processes/cloud/vanishing/machine.ts";
import { runVanishing } from "../processes/cloud/vanishing/rounds.ts";
import { until } from "../processes/tools.ts";
import { hasPgBouncer, startPgBouncer } from "../tools/pgbouncer.ts";
import { hasPostgres, Postgres, postgresPassword } from "../tools/postgres.ts";

describe.skipIf(!hasPostgres() || !hasPgBouncer())(
  "when all machines vanish (needs PostgreSQL and PgBouncer)",
  () => {
    test("nothing that was acknowledged under load is lost or doubled, also through PgBouncer", async () => {
      await using postgres = await Postgres.start();
      await using bouncer = await startPgBouncer(postgres);
      const env = { SKEIN_JOURNAL: postgres.journalUrl({ port: bouncer.port }) };
      const rounds = 6;
      const { problems, counts, said } = await runVanishing({ rounds, seed: 1, env });
      expect(problems, said).toEqual([]);
      expect(Math.min(...Object.values(counts))).toBeGreaterThan(0);
      expect(said).not.toContain(postgresPassword);
    });

    test("a film that is half rendered ends as the same file as an undisturbed one", async () => {
      await using postgres = await Postgres.start();
      await using machine = await VanishingMachine.with({ SKEIN_JOURNAL: postgres.journalUrl() });
      const token = await machine.start();
      const client = createClient({ masters: [machine.url], token });
      const render = async (name: string, meanwhile?: () => Promise<void>) => {
        const output = join(postgres.folder, name);
        const picture = ["--frames", "12", "--size", "128", "--samples", "32"];
        const args = [...picture, "--output", output, "--url", machine.url];
        const film = new Said(
          args,
          { SKEIN_TOKEN: token },
          "ignore",
          [],
          ["--import", "tsx", filmProgram],
        );
        const [code] = await Promise.all([film.ended(300_000), meanwhile?.()]);
        expect(code, film.stdout + film.stderr).toBe(0);
        return readFileSync(output, "base64");
      };
      const jobs = async () => (await client.jobs()).items;

      const disturbed = await render("disturbed.gif", async () => {
        await until(
          async () => (await jobs()).some(({ counts, tasks }) => counts.succeeded > tasks * 0.45),
          200_000,
        );
        await machine.vanish();
        await machine.start();
      });

      expect((await jobs()).some(({ attemptsLost }) => attemptsLost > 0)).toBe(true);
      expect(disturbed).toBe(await render("undisturbed.gif"));
    });
  },
);
