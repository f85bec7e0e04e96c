// A store of registers with a pool of threads: store PRIMARY. Each register is a file.
#include <arpa/inet.h>
#include <condition_variable>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <queue>
#include <random>
#include <sstream>
#include <thread>
#include <unistd.h>

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr int PORT = 8000, WORKERS = 8;
static std::mutex store_lock, queue_lock;
static std::condition_variable has_link;
static std::queue<int> links;

static int checked(int result) {
    if (result < 0) {
        throw std::system_error(errno, std::generic_category());
    }
    return result;
}

struct Descriptor {
    int number;
    ~Descriptor() {
        close(number);
    }
};

static std::string read_line(int link) {
    std::string line;
    for (char letter = 0; letter != '\n'; line += letter) {
        if (checked(read(link, &letter, 1)) == 0) {
            throw std::runtime_error("no whole line");
        }
    }
    return line;
}

static void flush(const fs::path &path) {
    Descriptor file{checked(open(path.c_str(), O_RDONLY))};
    checked(fsync(file.number));
}

static std::string answer(const std::string &line) {
    std::string f, key, value = "null";
    std::istringstream(line) >> f >> key >> value;
    std::lock_guard held(store_lock);
    if (f == "put") {
        fs::path draft = "/tmp/draft-" + std::to_string(std::random_device()());
        std::ofstream(draft) << value;
        fs::copy_file(draft, "data/new", fs::copy_options::overwrite_existing);
        fs::remove(draft);
        flush("data/new");
        fs::rename("data/new", fs::path("data") / key);
    }
    flush("data");
    std::ifstream(fs::path("data") / key) >> value;
    return value + "\n";
}

static std::string pass_on(const std::string &line, const std::string &primary) {
    sockaddr_in place{AF_INET, htons(PORT), {inet_addr(primary.c_str())}, {}};
    Descriptor next{socket(AF_INET, SOCK_STREAM, 0)};
    timeval patience{1, 0};
    setsockopt(next.number, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(next.number, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    checked(connect(next.number, (sockaddr *)&place, sizeof place));
    checked(send(next.number, line.data(), line.size(), MSG_NOSIGNAL));
    return read_line(next.number);
}

static int next_link() {
    std::unique_lock held(queue_lock);
    while (!has_link.wait_for(held, 1s, [] { return !links.empty(); })) {
    }
    int link = links.front();
    links.pop();
    return link;
}

static void work(const std::string &primary) {
    for (;;) {
        Descriptor link{next_link()};
        try {
            auto line = read_line(link.number);
            line = primary == "-" ? answer(line) : pass_on(line, primary);
            checked(send(link.number, line.data(), line.size(), MSG_NOSIGNAL));
        } catch (const std::exception &problem) {
            std::cout << std::this_thread::get_id() << " gives up: " << problem.what() << std::endl;
        }
    }
}

int main(int count, char **words) {
    for (const auto &entry : fs::directory_iterator("data")) {
        std::cout << entry.path() << ' ' << entry.last_write_time().time_since_epoch().count()
                  << std::endl;
    }
    sockaddr_in place{AF_INET, htons(PORT), {}, {}};
    int door = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    setsockopt(door, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    checked(bind(door, (sockaddr *)&place, sizeof place));
    checked(listen(door, 64));
    for (int i = 0; i < WORKERS; i++) {
        std::thread(work, std::string(words[count - 1])).detach();
    }
    for (;; has_link.notify_one()) {
        int link = checked(accept(door, nullptr, nullptr));
        std::lock_guard held(queue_lock);
        links.push(link);
    }
}
