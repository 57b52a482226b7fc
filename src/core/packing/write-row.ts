// Writes a job as a row of bytes, in the layout that rows.ts defines.

import { ByteWriter } from "../../protocol/varint.ts";
import { isDormant } from "../columns.ts";
import { present } from "../invariants.ts";
import { restrictionsOf } from "../jobs/job-snapshot.ts";
import { noLabels, rareOf } from "../jobs/kinds.ts";
import type { Job } from "../state.ts";
import { stepsOf, type TaskSteps } from "../steps/steps.ts";
import { delayEndWall } from "../wall-waits.ts";
import { noWall, numberNames } from "./rows.ts";

/** A longer row would make its page expensive to repack. */
const rowBytesMax = 4_096;

class SectionWriter extends ByteWriter {
  /** Whether everything that was written can be read back. */
  isExact = true;

  reset(): void {
    this.length = 0;
    this.isExact = true;
  }

  integer(value: number): void {
    if (Number.isInteger(value) && Math.abs(value) < 2 ** 52) this.zigzag(value);
    else this.isExact = false;
  }

  text(text: string): void {
    this.varint(text.length);
    for (let i = 0; i < text.length; i++) this.varint(text.charCodeAt(i));
  }

  texts(texts: readonly string[]): void {
    this.varint(texts.length);
    for (const text of texts) this.text(text);
  }
}

const deadlines = new SectionWriter();
const texts = new SectionWriter();
const rest = new SectionWriter();
const input = new SectionWriter();
const sections = [deadlines, texts, rest, input];

/** Appends the row of a job that `mayPack` accepts. Returns false, and appends nothing, if the job does not fit in one. */
export function writeRow(out: ByteWriter, job: Job): boolean {
  const part = present(job.parts[0], "the part of a waiting job");
  const line = present(part.bytes, "the input of a waiting job");
  if (line.length > rowBytesMax) return false;
  const rare = job.spec === job.kind.spec ? null : rareOf(job.spec);
  for (const section of sections) section.reset();
  writeDeadlines(job);
  texts.text(job.id);
  texts.text(job.callerId);
  texts.text(job.labels === noLabels ? "" : job.labels);
  texts.text(rare ? JSON.stringify(rare) : "");
  for (const name of numberNames) rest.integer(job[name]);
  if (isDormant(job)) writeSteps(present(stepsOf(job, 0), "the steps of a dormant job"));
  rest.integer(part.sum);
  for (const one of restrictionsOf(job)) rest.integer(one);
  if (typeof line !== "string") input.bytes(line);
  else for (let i = 0; i < line.length; i++) input.byte(line.charCodeAt(i));
  const bytes = texts.length + rest.length + input.length;
  if (!rest.isExact || !deadlines.isExact || bytes > rowBytesMax) return false;
  const { run } = job.tasks;
  out.varint(job.number);
  out.varint(job.kind.number);
  out.varint(run ? (run.attempt[0] ?? 0) + 1 : 0);
  out.varint(run?.failures[0] ?? 0);
  for (const section of sections) out.varint(section.length);
  for (const section of sections) out.append(section);
  return true;
}

function writeDeadlines(job: Job): void {
  const write = (time: number, wall = noWall) => {
    deadlines.integer(time);
    deadlines.integer(wall);
  };
  const steps = stepsOf(job, 0);
  if (!steps) return write(job.wakeTime, delayEndWall(job));
  if (steps.confirmBy > 0) write(steps.confirmBy);
  for (const { type, time, wall, byWall } of steps.waits)
    if (type !== "child") write(time, byWall ? wall : noWall);
}

function writeSteps(steps: TaskSteps): void {
  const { count, used, bytes, attempt, request, lastEnd, confirmBy, unstarted } = steps;
  for (const one of [count, used, bytes, attempt, request, lastEnd, confirmBy, unstarted])
    rest.integer(one);
  rest.varint(steps.waits.length);
  for (const { type, name, time, wall, byWall, child } of steps.waits) {
    rest.text(type);
    rest.text(name);
    for (const one of [time, wall, Number(byWall), child]) rest.integer(one);
  }
  rest.texts(steps.events);
  rest.texts(steps.missed);
}
