// The entry point of the process that rebuilds past states (X1). It answers its master's queries using only files.

import { digestOf } from "../core/digest.ts";
import { asError } from "../lib/as-error.ts";
import { SkeinError, toProblem } from "../protocol/errors.ts";
import { readHistoricalState } from "./api/point-in-time/read-state.ts";
import { countSpan } from "./health/incidents/tally.ts";
import { HistoricalStates } from "./point-in-time/historical-states.ts";
import type {
  PointInTimeQuery,
  QuestionName,
  Questions,
  Replied,
} from "./point-in-time/questions.ts";
import { explainWait } from "./point-in-time/waited.ts";
import { SpillFailure } from "./storage/spill/spill-failure.ts";

type Answers = {
  readonly [Name in QuestionName]: (
    states: HistoricalStates,
    input: Questions[Name]["input"],
  ) => Promise<Questions[Name]["answer"]>;
};

const answers: Answers = {
  span: countSpan,
  read: readHistoricalState,
  // Import this lazily, so that other queries do not have to load the placement code.
  whatIf: async (states, input) =>
    (await import("./point-in-time/replay/what-if.ts")).whatIf(states, input),
  waited: explainWait,
  async moment(states, when) {
    const { state, asOf } = await states.at(when);
    return { asOf, digest: digestOf(state) };
  },
};

let states: HistoricalStates | undefined;

async function reply<Name extends QuestionName>(asked: PointInTimeQuery<Name>): Promise<Replied> {
  try {
    states ??= new HistoricalStates(asked.owner);
    await states.refresh(asked.present);
    return { answer: await answers[asked.name](states, asked.input) };
  } catch (error) {
    if (error instanceof SpillFailure) states = undefined;
    if (error instanceof SkeinError) return { problem: toProblem(error) };
    const message = `Failed to read the history: ${asError(error).message}`;
    return { problem: toProblem(new SkeinError("internal", message)) };
  }
}

process.title = "skein past";
process.on(
  "message",
  (asked: PointInTimeQuery) => void reply(asked).then((replied) => process.send?.(replied)),
);
// The master has died.
process.on("disconnect", () => process.exit());
// Ctrl-C reaches the whole process group. The master ends this process when it stops.
process.on("SIGINT", () => {});
