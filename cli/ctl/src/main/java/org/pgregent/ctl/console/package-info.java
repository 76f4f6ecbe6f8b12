/** Terminal input and output: tables, prompts and the editor. Internal API. */
package org.pgregent.ctl.console;
