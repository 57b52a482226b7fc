// The test saves this as app/admin/jobs/route.js in the Next.js app.
import { isAdmin, worker } from "../../../jobs.js";

const authorize = async (request) => isAdmin(request.headers.get("cookie"));

export const { GET, POST, PATCH, DELETE } = worker.dashboard({ authorize, readOnly: false });
