// A process whose next append goes through the mailbox. It prints "calm", waits for a line, appends, and prints
// what became of that and of a read. If the line is "expire", the append's time runs out in the next turn.

import { once } from "node:events";
import { writeSync } from "node:fs";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { fill, nextBatch } from "../batches.fixture.ts";
import type { JournalHalt } from "../halt.ts";
import { openSqliteJournal } from "../sqlite.ts";
import { calmAppends } from "./writer.ts";

const clock = new HandClock();
const journal = await openSqliteJournal({ path: process.argv[2] ?? "", clock });
const { head } = await fill(journal, { count: calmAppends });
writeSync(1, "calm\n");
const line = String(await once(process.stdin, "data")).trim();
if (line === "expire") setImmediate(() => clock.pass(10_000));
const kindOf = ({ kind }: JournalHalt | { kind: string }) => kind;
const append = await journal.append(head.index, nextBatch(journal, head)).then(kindOf, kindOf);
const read = await journal.read(head.index).then(() => "read", kindOf);
writeSync(1, `${append} ${read}\n`);
