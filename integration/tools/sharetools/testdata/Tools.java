import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.util.*;

import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.kafka.common.utils.internals.Exit;

/** Runs each line of input, a main class and its arguments, and prints the result as JSON. */
public class Tools {
    public static void main(String[] ignored) throws Exception {
        var results = System.out;
        Exit.setShutdownHookAdder((name, hook) -> { });
        for (var in = new Scanner(System.in); in.hasNextLine(); ) {
            String[] words = in.nextLine().split(" +");
            ByteArrayOutputStream out = new ByteArrayOutputStream(), err = new ByteArrayOutputStream();
            System.setOut(new PrintStream(out));
            System.setErr(new PrintStream(err));
            // A tool may catch the error and go on, so the first exit counts.
            var exits = new ArrayList<Object>();
            Exit.Procedure note = (code, message) -> exits.add(Map.of("Code", code, "Stdout", out.toString(), "Stderr", err.toString()));
            Exit.setExitProcedure((code, message) -> { note.execute(code, message); throw new Error(); });
            try {
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
                note.execute(0, null);
            } catch (InvocationTargetException e) {
                System.err.println("Exception in thread \"main\" " + e.getCause());
                note.execute(1, null);
            }
            results.println(new ObjectMapper().writeValueAsString(exits.get(0)));
        }
    }
}
