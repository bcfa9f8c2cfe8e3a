/*
** A SQLite extension that counts the steps of the virtual machine on all connections that the process opens afterwards.
** better-sqlite3 has no access to sqlite3_stmt_status(). It is not thread-safe.
*/
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1

static sqlite3_int64 allSteps;
static int mostSteps;
static char dearest[200];

static int statementEnded(unsigned event, void *context, void *statement, void *nanoseconds) {
  int steps = sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
  allSteps += steps;
  if (steps > mostSteps) {
    mostSteps = steps;
    sqlite3_snprintf(sizeof dearest, dearest, "%s", sqlite3_sql(statement));
  }
  return 0;
}

static int watch(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  return sqlite3_trace_v2(db, SQLITE_TRACE_PROFILE, statementEnded, 0);
}

/* take_steps() returns the steps since its last call, a space, and the statement that took the most. */
static void takeSteps(sqlite3_context *context, int count, sqlite3_value **values) {
  sqlite3_result_text(context, sqlite3_mprintf("%lld %s", allSteps, dearest), -1, sqlite3_free);
  allSteps = mostSteps = dearest[0] = 0;
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  sqlite3_auto_extension((void (*)(void))watch);
  sqlite3_create_function(db, "take_steps", 0, SQLITE_UTF8, 0, takeSteps, 0, 0);
  return SQLITE_OK_LOAD_PERMANENTLY;
}
