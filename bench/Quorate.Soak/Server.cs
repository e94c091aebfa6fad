using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;

namespace Quorate.Soak;

/// <summary>One member of the cluster under load, in a directory of its own.</summary>
internal sealed class Server : IDisposable
{
    private readonly Process _process;
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-soak-").FullName;
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Connection.Timeout };

    public Server(string program, int index, int members, string[] flags)
    {
        Address = Url(index, 2379);
        _process = Process.Start(new ProcessStartInfo(program,
        [
            "--name", $"m{index}", "--data-dir", Path.Combine(_directory, "data"), "--log-level", "error",
            "--listen-client-urls", Address, "--advertise-client-urls", Address,
            "--listen-peer-urls", Url(index, 2380), "--initial-advertise-peer-urls", Url(index, 2380),
            "--initial-cluster", string.Join(',', Enumerable.Range(0, members).Select(each => $"m{each}={Url(each, 2380)}")),
            .. flags,
        ]))!;
    }

    public string Address { get; }

    public bool HasEnded => _process.HasExited;

    public TimeSpan CpuTime => HasEnded ? TimeSpan.Zero : _process.TotalProcessorTime;

    /// <summary>Returns MiB by name: resident memory, and on request the live heap and the parts that a member counts.</summary>
    public async Task<Dictionary<string, double>> MeasureAsync(bool withHeap)
    {
        Dictionary<string, double> memory = [];
        if (withHeap)
        {
            // The size includes garbage. So it is read right after a full collection, from a page that makes less than /metrics.
            await _http.GetStringAsync($"{Address}/debug/pprof/heap?gc=1");
            JsonNode variables = JsonNode.Parse(await _http.GetStringAsync($"{Address}/debug/vars"))!;
            memory[Sample.LiveHeap] = (double)variables["memstats"]!["Alloc"]! / Sample.MiB;
        }

        foreach (string line in (await _http.GetStringAsync($"{Address}/metrics")).Split('\n'))
        {
            string? name = line.Split(' ', '{')[0] switch
            {
                "process_resident_memory_bytes" => Sample.Resident,
                "quorate_memory_used_bytes" when withHeap => $"part: {line.Split('"')[1]}",
                _ => null,
            };
            if (name is not null)
            {
                memory[name] = double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture) / Sample.MiB;
            }
        }

        return memory;
    }

    public void Dispose()
    {
        _http.Dispose();
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static string Url(int index, int port) =>
        $"http://127.{100 + (Environment.ProcessId % 80)}.{Environment.ProcessId / 80 % 250}.{index + 1}:{port}";
}
