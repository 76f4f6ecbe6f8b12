/** An example of embedding the pgregent agent in a Java application. */
package org.pgregent.example.embedding;
