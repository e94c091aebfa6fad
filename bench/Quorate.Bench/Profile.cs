using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>Samples the members with Linux's <c>perf</c>, to tell how much of their time is outside their own code.</summary>
internal static class Profile
{
    public static bool IsEnabled { get; set; }

    public static Figure[] Take(ServerUnderTest server, TimeSpan duration)
    {
        string file = $"{server.DirectoryOf(0)}.perf";

        // Following single processes would add kernel time to each of their context switches, and fail when a thread exits.
        Perf("record", "--quiet", "--no-buildid", "--all-cpus", "--freq=1999", $"--output={file}",
            "--", "sleep", $"{duration.TotalSeconds}");
        string[] samples = Perf("script", $"--input={file}", $"--pid={string.Join(',', server.ProcessIds)}", "--fields=ip,dso");
        return samples.Length == 0 ? throw new IOException("perf has taken no samples; give the run more seconds")
            : [Share("% in kernel", "[kernel"), Share("% in OpenSSL", "/libssl.", "/libcrypto.")];

        Figure Share(string name, params string[] libraries) =>
            new(name, 100.0 * samples.Count(sample => libraries.Any(sample.Contains)) / samples.Length);
    }

    private static string[] Perf(params string[] arguments)
    {
        using Process perf = Process.Start(new ProcessStartInfo("perf", arguments) { RedirectStandardOutput = true })!;
        string[] lines = perf.StandardOutput.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        perf.WaitForExit();
        return perf.ExitCode == 0 ? lines : throw new IOException($"perf has ended with {perf.ExitCode}; it needs root");
    }
}
