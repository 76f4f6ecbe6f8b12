/**
 * The machine that a program runs on: users, file ownership, signals, processes and temporary directories. Internal
 * API.
 */
package org.pgregent.host;
