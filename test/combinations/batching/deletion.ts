// Deletes a job unless its batch still works for another one.

import type { Report } from "../report.ts";

export async function isDeleted(job: { delete(): Promise<unknown> }, report: Report) {
  try {
    await job.delete();
    return true;
  } catch (error) {
    if (!String(error).includes("is in a batch that has yet to finish")) throw error;
    report.situations.push("refused deletion");
    return false;
  }
}
