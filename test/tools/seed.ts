/** The seed of randomized tests. It is fixed so that a run is reproducible, and `.ci/run search` sets a fresh one. */
export const testSeed: number = Number(process.env["SKEIN_SEED"] ?? 1);

if (!Number.isInteger(testSeed)) throw new Error("SKEIN_SEED must be an integer.");
