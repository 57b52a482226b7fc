// A report every night: `npx tsx examples/nightly/nightly.ts`
// Instead of waiting for the night, it runs the schedule for two past nights, and checks what the team is told.
import assert from "node:assert/strict";
import { connect } from "skein";
import { report } from "./tasks.ts";

// Without SKEIN_URL, a temporary cluster will do here. A real schedule needs a cluster that stays.
await using skein = await connect({ temporary: true });
const timing = { cron: "30 2 * * *", timezone: "Europe/Berlin" };
const { next } = await skein.schedule("example-report", timing, report, [
  "Accra",
  "Lima",
  "Zürich",
]);
console.log(`The next report is due at ${next[0]}.`);

/** Runs the report for that time, and returns what its hook has said. */
async function night(scheduled: string) {
  const { id } = await skein.client.runSchedule("example-report", { scheduled });
  await skein.job(id).wait();
  const [hook] = (await skein.client.jobs({ filter: `label.about=${id}` })).items;
  assert.ok(hook);
  const [message] = await skein.job<string>(hook.id).results();
  console.log(message);
  return message;
}

try {
  assert.equal(await night("2026-03-02T02:30:00+01:00"), "2026-03-01: 15 sold");
  assert.match((await night("2026-03-03T02:30:00+01:00")) ?? "", /no report/);
} finally {
  // A real program would leave its schedule in place.
  await skein.client.removeSchedule("example-report");
}
