import java.io.*;
import java.net.*;
import java.nio.*;
import java.nio.channels.*;
import java.nio.file.*;
import java.security.SecureRandom;
import java.util.concurrent.*;

/** A store of registers in a mapped file: java Store PRIMARY. Keys are k0, k1, ... */
public class Store {
    static final int PORT = 8000, SLOTS = 1024;
    static MappedByteBuffer slots;

    static synchronized String answer(String line) {
        String[] words = line.split(" ");
        int at = Long.BYTES * Integer.parseInt(words[1].substring(1));
        if (words[0].equals("put")) {
            slots.putLong(at, Long.parseLong(words[2]) + 1);
        }
        slots.force();
        return slots.getLong(at) == 0 ? "null" : Long.toString(slots.getLong(at) - 1);
    }

    static String readLine(Socket link) throws IOException {
        link.setSoTimeout(1000);
        String line = new BufferedReader(new InputStreamReader(link.getInputStream())).readLine();
        if (line == null) {
            throw new EOFException("no line");
        }
        return line;
    }

    static String passOn(String line, String primary) throws IOException {
        try (Socket next = new Socket()) {
            next.connect(new InetSocketAddress(primary, PORT), 1000);
            next.getOutputStream().write((line + "\n").getBytes());
            return readLine(next);
        }
    }

    static void serve(SocketChannel link, String primary) {
        try (link) {
            String line = readLine(link.socket());
            line = primary.equals("-") ? answer(line) : passOn(line, primary);
            link.write(ByteBuffer.wrap((line + "\n").getBytes()));
        } catch (IOException problem) {
            System.out.println("gives up: " + problem.getMessage());
        }
    }

    public static void main(String[] words) throws IOException {
        Path note = Files.createTempFile("store", null);
        Files.writeString(note, InetAddress.getLocalHost() + " " + new SecureRandom().nextLong());
        System.out.println(Files.readString(note) + " " + ProcessHandle.current().info().command());
        Path data = Path.of("data");
        data.register(data.getFileSystem().newWatchService(), StandardWatchEventKinds.ENTRY_CREATE);
        FileChannel file = new RandomAccessFile("data/slots", "rw").getChannel();
        file.lock();
        slots = file.map(FileChannel.MapMode.READ_WRITE, 0, Long.BYTES * SLOTS);
        file.force(true);
        FileChannel.open(data).force(true);

        ExecutorService workers = Executors.newCachedThreadPool();
        Selector selector = Selector.open();
        ServerSocketChannel door = ServerSocketChannel.open().bind(new InetSocketAddress(PORT));
        door.configureBlocking(false).register(selector, SelectionKey.OP_ACCEPT);
        while (true) {
            selector.select(key -> {});
            SocketChannel link = door.accept();
            if (link != null) {
                workers.execute(() -> serve(link, words[0]));
            }
        }
    }
}
