namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>Checks the output of an application. The README of Quorate.Workload describes its lines.</summary>
internal sealed class History
{
    private readonly Dictionary<string, long> _versions = [];
    private readonly List<string> _complaints = [];
    private long _written;
    private bool _hasIdleRestarted = true;

    public bool HasLocked { get; private set; }

    /// <summary>The revision of the application's own write that it has read last.</summary>
    public long ReadBack { get; private set; }

    /// <summary>The version of the busy key that all watches have reached.</summary>
    public long Watched => _versions.Values.DefaultIfEmpty().Min();

    /// <summary>The version of the idle key that was delivered last.</summary>
    public long IdleVersion { get; private set; }

    /// <summary>How often the application has got the lock for which it waits.</summary>
    public int Acquisitions { get; private set; }

    /// <summary>The number that a real program has served last.</summary>
    public long Served { get; private set; }

    public void Add(string line)
    {
        switch (line.Split(' '))
        {
            case ["locked"]:
                HasLocked = true;
                break;
            case ["put", string revision]:
                _written = long.Parse(revision);
                break;
            case ["get", string revision]:
                ReadBack = long.Parse(revision);
                Assert.True(ReadBack >= _written, $"a read returned revision {ReadBack} after the write of {_written}");
                break;
            case ["event", string watch, string version]:
                if (_versions.TryGetValue(watch, out long last) && long.Parse(version) != last + 1)
                {
                    _complaints.Add($"ended in silence: version {version} after {last}");
                }

                _versions[watch] = long.Parse(version);
                break;
            case ["idle", "stopped", ..]:
                _hasIdleRestarted = true;
                _complaints.Add(line);
                break;
            case ["idle", string version]:
                if (!_hasIdleRestarted && long.Parse(version) != IdleVersion + 1)
                {
                    _complaints.Add($"idle stopped in silence: version {version} after {IdleVersion}");
                }

                (IdleVersion, _hasIdleRestarted) = (long.Parse(version), false);
                break;
            case ["acquired"]:
                Acquisitions++;
                break;
            case ["served", string number]:
                Served = long.Parse(number);
                break;
            case ["failed" or "ended" or "lost" or "wait", ..]:
                _complaints.Add(line);
                break;
        }
    }

    public int Count(string word) => _complaints.Count(line => line.StartsWith(word, StringComparison.Ordinal));

    /// <summary>Returns the harm since the last call. The watches of an application share a stream, and count as one.</summary>
    public Harm TakeHarm()
    {
        var harm = new Harm(Count("failed"), Any("ended"), Any("lost"), Any("idle"), Any("wait"),
            Math.Min(1, _complaints.Count(line => line.Contains(" in silence", StringComparison.Ordinal))),
            string.Join("; ", _complaints.CountBy(line => line).Take(6).Select(each => $"{each.Value} × {each.Key}")));
        _complaints.Clear();
        return harm;

        int Any(string word) => Math.Min(1, Count(word));
    }
}
