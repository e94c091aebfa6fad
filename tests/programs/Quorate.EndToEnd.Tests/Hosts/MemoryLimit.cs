namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// Limits the memory of processes, with a new cgroup below that of the test. If the machine does not delegate the memory
/// controller, only the garbage collectors of .NET and Go get the limit, and the test reports a warning.
/// </summary>
internal sealed class MemoryLimit
{
    private readonly string _group;
    private string? _limitFile;

    public MemoryLimit(string name, long bytes = 512 << 20)
    {
        string[][] own = [.. File.ReadLines("/proc/self/cgroup").Select(line => line.Split(':', 3))];
        string[]? version1 = own.FirstOrDefault(fields => fields[1] == "memory");
        string parent = version1 is null ? $"/sys/fs/cgroup{own[^1][2]}" : $"/sys/fs/cgroup/memory{version1[2]}";
        _group = $"{parent}/quorate-{name}";
        if (File.Exists($"{parent}/cgroup.procs") && TryCreate(version1 is null ? "memory.max" : "memory.limit_in_bytes", bytes))
        {
            EnterCommand = $"echo 0 > '{_group}/cgroup.procs'";
        }
        else
        {
            TestContext.Current.AddWarning($"no memory cgroup can be created in {parent}, so only the heaps are limited");
            EnterCommand = $"export DOTNET_GCTotalPhysicalMemory={bytes:x} GOMEMLIMIT={bytes}";
        }
    }

    /// <summary>A shell command that applies the limit to its shell and to the programs that the shell starts.</summary>
    public string EnterCommand { get; }

    /// <summary>False if there is no cgroup.</summary>
    public bool IsResizable => _limitFile is not null;

    public void Resize(long bytes) => File.WriteAllText(_limitFile!, $"{bytes}");

    /// <summary>Deletes the cgroup. Returns false while it still has processes.</summary>
    public bool TryDelete()
    {
        try
        {
            Directory.Delete(_group);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return !Directory.Exists(_group);
        }
    }

    private bool TryCreate(string limitFile, long bytes)
    {
        try
        {
            Directory.CreateDirectory(_group);
            File.WriteAllText($"{_group}/{limitFile}", $"{bytes}");
            _limitFile = $"{_group}/{limitFile}";
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
