// The entry point of the process that rebuilds past states (X1). It answers its master's queries using only files.

import { digestOf } from "../core/digest.ts";
import { asError } from "../lib/as-error.ts";
import { SkeinError, toProblem } from "../protocol/errors.ts";
import { readMoment } from "./api/past/read-moment.ts";
import { countSpan } from "./health/incidents/tally.ts";
import { Moments } from "./past/moments.ts";
import type { PastQuery, QuestionName, Questions, Replied } from "./past/questions.ts";
import { explainWait } from "./past/waited.ts";
import { SpillFailure } from "./storage/spill/spill-failure.ts";

type Answers = {
  readonly [Name in QuestionName]: (
    moments: Moments,
    input: Questions[Name]["input"],
  ) => Promise<Questions[Name]["answer"]>;
};

const answers: Answers = {
  span: countSpan,
  read: readMoment,
  // Import this lazily, so that other queries do not have to load the placement code.
  whatIf: async (moments, input) =>
    (await import("./past/replay/what-if.ts")).whatIf(moments, input),
  waited: explainWait,
  async moment(moments, when) {
    const { state, asOf } = await moments.at(when);
    return { asOf, digest: digestOf(state) };
  },
};

let moments: Moments | undefined;

async function reply<Name extends QuestionName>(asked: PastQuery<Name>): Promise<Replied> {
  try {
    moments ??= new Moments(asked.owner);
    await moments.refresh(asked.present);
    return { answer: await answers[asked.name](moments, asked.input) };
  } catch (error) {
    if (error instanceof SpillFailure) moments = undefined;
    if (error instanceof SkeinError) return { problem: toProblem(error) };
    const message = `Failed to read the history: ${asError(error).message}`;
    return { problem: toProblem(new SkeinError("internal", message)) };
  }
}

process.title = "skein past";
process.on(
  "message",
  (asked: PastQuery) => void reply(asked).then((replied) => process.send?.(replied)),
);
// The master has died.
process.on("disconnect", () => process.exit());
// Ctrl-C reaches the whole process group. The master ends this process when it stops.
process.on("SIGINT", () => {});
