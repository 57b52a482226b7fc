/** Reads the incidents of a round's cluster, as a program and as a person would. */
import type { z } from "zod";
import { type IncidentView } from "../../src/protocol/point-in-time/incident-routes.ts";
import { routes } from "../../src/protocol/routes.ts";
import type { World } from "../chaos/world.ts";
import { Said } from "../faults/tools.ts";
import type { Report } from "./score.ts";

/** Oldest first. */
export async function incidentsOf(world: World): Promise<IncidentView[]> {
  const { path, answer } = routes.incidents;
  return (await get(world, path, answer)).items.toReversed();
}

/** A report that cannot be made counts as a wrong line. */
export function reportOf(world: World, query: Readonly<Record<string, string>>): Promise<Report> {
  const { path, answer } = routes.report;
  return get(world, `${path}?${new URLSearchParams(query).toString()}`, answer).catch(
    (error: unknown) => ({ text: `The report failed: ${String(error)}`, findings: [] }),
  );
}

async function get<Answer>(world: World, path: string, schema: z.ZodType<Answer>): Promise<Answer> {
  const { url } = await world.cluster.leader();
  const headers = { authorization: `Bearer ${world.cluster.token}` };
  const response = await fetch(`${url}${path}`, { headers, signal: AbortSignal.timeout(70_000) });
  if (!response.ok) throw new Error(`GET ${path}: ${response.status} ${await response.text()}`);
  return schema.parse(await response.json());
}

/** Returns what a terminal shows for `skein incident` with each of these lists of arguments. */
export async function transcript(world: World, asks: readonly string[][]): Promise<string> {
  const env = { SKEIN_URL: (await world.cluster.leader()).url, SKEIN_TOKEN: world.cluster.token };
  const shown: string[] = [];
  for (const ask of asks) {
    const args = ["incident", ...ask];
    const said = new Said(args, env);
    await said.ended();
    shown.push(`$ skein ${args.join(" ")}\n${said.stderr}${said.stdout}`);
  }
  return shown.join("\n");
}
