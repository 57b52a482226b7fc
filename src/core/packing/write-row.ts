// Writes a job as a row of bytes, in the layout that rows.ts defines.

import { jobPhases } from "../../protocol/model.ts";
import type { ByteWriter } from "../../protocol/varint.ts";
import { bytesOfColumns, bytesOfJob, bytesOfPart, bytesPerLaterRetries } from "../columns.ts";
import { bytesPerUse, isDormant, sinceOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { restrictionsOf } from "../jobs/job-snapshot.ts";
import { noLabels, rareOf } from "../jobs/kinds.ts";
import { phaseOf } from "../jobs/phases.ts";
import { bytesOfRetries } from "../retries/records.ts";
import type { Job, Part } from "../state.ts";
import { bytesOfSteps, hasDeadline, stepsOf } from "../steps/steps.ts";
import { delayEndWall } from "../wall-waits.ts";
import { hasPast, SectionWriter, writePast, writeSteps } from "./row-fields.ts";
import { inlineBytesMax, noWall, numberNames, traits, writePrefix } from "./rows.ts";
import type { Spill } from "./spill.ts";

/** A longer row, apart from its body, would make its page expensive to read and to rewrite. */
const rowBytesMax = 8_192;

const deadlines = new SectionWriter();
const texts = new SectionWriter();
const rest = new SectionWriter();
const body = new SectionWriter();
const sections = [deadlines, texts, rest, body];

/** Appends the row of a job that `mayPack` accepts. Returns false, and stores nothing, if the job does not fit in one. */
export function writeRow(out: ByteWriter, job: Job, spill: Spill): boolean {
  const part = present(job.parts[0], "the part of a waiting job");
  const own = traitsOf(job);
  for (const section of sections) section.reset();
  writeDeadlines(job);
  writeTexts(job);
  if (own & traits.split) texts.text(job.apartKey?.slice(job.parentKey.length) ?? "");
  for (const name of numberNames) rest.integer(job[name]);
  writeRest(job, part, (own & traits.past) !== 0);
  const bytes = deadlines.length + texts.length + rest.length;
  if (!rest.isExact || !deadlines.isExact || bytes > rowBytesMax) return false;
  writeBody(part);
  const address = body.length > inlineBytesMax ? spill.put(body.view(), job.number) : 0;
  writePrefix(out, { traits: own, ticket: job.ticket, bytes: bytesOfWaiting(job), address });
  const run = isDormant(job) ? job.tasks.run : null;
  out.varint(job.number);
  out.varint(job.kind.number);
  out.varint(run ? (run.attempt[0] ?? 0) + 1 : 0);
  out.varint(run?.failures[0] ?? 0);
  for (const section of sections) out.varint(section.length);
  for (const section of sections) if (section !== body || address === 0) out.append(section);
  return true;
}

/** The part of `State.bytes` that belongs to a job that `mayPack` accepts. */
export function bytesOfWaiting(job: Job): number {
  const steps = stepsOf(job, 0);
  return (
    bytesOfJob(job) +
    bytesOfColumns(job) +
    bytesOfPart(present(job.parts[0], "the part of a waiting job")) +
    job.payloads.size * bytesPerUse +
    (steps ? bytesOfSteps(steps) : 0) +
    bytesOfRetries(job.retries) +
    (job.laterRetries?.size ?? 0) * bytesPerLaterRetries
  );
}

function traitsOf(job: Job): number {
  const { spec, apartKey } = job;
  let all = jobPhases.indexOf(present(phaseOf(job), "the phase of a waiting job"));
  if (hasPast(job)) all |= traits.past;
  if (spec.childOf) all |= traits.child;
  if (job.versionRank !== undefined) all |= traits.pinned;
  if (apartKey !== null && apartKey !== job.parentKey) all |= traits.split;
  if (spec.unique !== undefined) all |= traits.unique;
  if (job.holdsKey) all |= traits.holdsKey;
  if (job.hasUpstreamEnded) all |= traits.hasTurn;
  return all;
}

function writeDeadlines(job: Job): void {
  const write = (time: number, wall = noWall) => {
    deadlines.integer(time);
    deadlines.integer(wall);
  };
  const phase = phaseOf(job);
  if (phase === "retrying") return write(sinceOf(job, 0), job.backoffWalls?.get(0));
  if (phase === "delayed" || phase === "blocked") return write(job.wakeTime, delayEndWall(job));
  const steps = stepsOf(job, 0);
  if (!steps) return;
  if (steps.confirmBy > 0) write(steps.confirmBy);
  for (const { time, wall, byWall } of steps.waits.filter(hasDeadline))
    write(time, byWall ? wall : noWall);
}

function writeTexts(job: Job): void {
  const rare = job.spec === job.kind.spec ? null : rareOf(job.spec);
  texts.text(job.id);
  texts.text(job.callerId);
  texts.text(job.labels === noLabels ? "" : job.labels);
  texts.text(rare ? JSON.stringify(rare) : "");
}

function writeRest(job: Job, part: Part, withPast: boolean): void {
  if (isDormant(job)) writeSteps(rest, present(stepsOf(job, 0), "the steps of a dormant job"));
  rest.integer(part.sum);
  if (withPast) writePast(rest, job);
  for (const one of restrictionsOf(job)) rest.integer(one);
}

function writeBody({ bytes }: Part): void {
  const line = present(bytes, "the input of a waiting job");
  if (typeof line !== "string") body.bytes(line);
  else for (let i = 0; i < line.length; i++) body.byte(line.charCodeAt(i));
}
