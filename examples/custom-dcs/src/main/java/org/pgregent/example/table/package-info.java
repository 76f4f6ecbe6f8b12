/** An example of a custom DCS plug-in, which keeps its data in one table of a standalone PostgreSQL server. */
package org.pgregent.example.table;
