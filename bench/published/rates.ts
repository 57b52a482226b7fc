/** Measures the rates of a hosted worker at full speed, beside its peers. */
import { Closer } from "../../src/lib/closer.ts";
import { stepsEach } from "../application.ts";
import { jobEntrant, startDatabase, workflowEntrant } from "../cloud/rates.ts";
import { entrantOf, inTurns, ratesOf, type Plan } from "../jobs/compare.ts";
import { backlogOf, shapeOf } from "../jobs/hosted.ts";
import { shapes, type Shape } from "../jobs/shapes.ts";
import type { SystemName } from "../jobs/system.ts";
import type { Measured } from "../rows.ts";
import { tables } from "./results.ts";

interface Contest {
  readonly columns: readonly (SystemName | "hosted" | "--app")[];
  readonly start: typeof workflowEntrant;
  readonly onPostgres?: boolean;
}

export function sqliteRates(plan: Plan, programs: number): Promise<Measured[]> {
  const delayed = { ...shapes.delayed, what: "enqueuing 50,000 delayed jobs" };
  const callers = [shapes.stream, shapeOf(10), shapes.answer, separate(programs)];
  return measure({ ...tables.rates, start: entrantOf }, [...callers, delayed, backlogOf(10)], plan);
}

export function postgresRates(plan: Plan, programs: number): Promise<Measured[]> {
  const contest = { ...tables["postgres-rates"], start: jobEntrant, onPostgres: true };
  return measure(contest, [shapes.stream, separate(programs)], plan);
}

export function workflowRates(plan: Plan): Promise<Measured[]> {
  const loads = [1, 64].map((callers): Shape => {
    return { what: `${stepsEach} steps, ${callers} at a time`, work: "steps", callers };
  });
  return measure({ ...tables.workflows, start: workflowEntrant, onPostgres: true }, loads, plan);
}

function separate(programs: number): Shape {
  return { what: `${programs} separate programs`, work: "plain", callers: 1, programs };
}

async function measure(contest: Contest, loads: readonly Shape[], plan: Plan) {
  const { columns, start, onPostgres } = contest;
  const lines: Measured[] = [];
  for (const load of loads) {
    await using open = new Closer();
    const database = onPostgres && (await startDatabase(open));
    const shape: Shape = { ...load, named: "plain", ...(database && { database }) };
    const entrants = columns.map((name) => {
      const system = name === "hosted" || name === "--app" ? "Skein" : name;
      return start(system, { ...shape, isHosted: name !== "--app" }, plan);
    });
    const rates = (await inTurns(entrants, shape, plan)).map(ratesOf);
    const samples = Object.fromEntries(columns.map((name, at) => [name, rates[at] ?? []]));
    lines.push({ what: load.what, unit: "/s", samples });
  }
  return lines;
}
