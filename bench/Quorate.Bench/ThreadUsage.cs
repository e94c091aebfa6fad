namespace Quorate.Bench;

/// <summary>What a thread has used since its start.</summary>
/// <param name="Folder">Its folder in /proc, which identifies it.</param>
public sealed record ThreadUsage(string Folder, string Name, TimeSpan Cpu, long WakeUps)
{
    /// <summary>Returns null if the thread has ended.</summary>
    public static ThreadUsage? TryRead(string folder)
    {
        try
        {
            Dictionary<string, string> status = File.ReadLines($"{folder}/status").Select(line => line.Split(':', 2))
                .ToDictionary(parts => parts[0], parts => parts[1].Trim());
            long nanoseconds = long.Parse(File.ReadAllText($"{folder}/schedstat").Split(' ')[0]);
            return new(folder, status["Name"], TimeSpan.FromMicroseconds(nanoseconds / 1000),
                long.Parse(status["voluntary_ctxt_switches"]));
        }
        catch (IOException)
        {
            return null;
        }
    }
}
