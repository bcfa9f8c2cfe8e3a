/** Starts the console, or redirects an old link to a trace, which had this address, to the trace page. */
import { Shell } from "./shell.ts";
import { dismissDialogs } from "./widgets.ts";

function forwardsTraceLink(): boolean {
  const { search, hash } = location;
  const isOfTrace = !hash.startsWith("#/") && (search + hash).includes("=");
  if (isOfTrace) location.replace(`trace${search}${hash}`);
  return isOfTrace;
}

if (!forwardsTraceLink()) {
  const shell = new Shell();
  document.getElementById("patina")?.replaceChildren(shell.root);
  addEventListener("hashchange", ({ oldURL }) => {
    // A dialog belongs to the page that opened it. A form with unsaved changes keeps that page.
    if (!dismissDialogs()) history.pushState(null, "", oldURL);
    else if (!forwardsTraceLink()) shell.update();
  });
}
