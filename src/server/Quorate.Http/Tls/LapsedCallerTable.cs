namespace Quorate.Http.Tls;

/// <summary>
/// Finds the callers that keep presenting an expired certificate, as programs do that read theirs only once and may log nothing.
/// A person who tries yesterday's certificate gives up sooner. It is thread-safe.
/// </summary>
internal sealed class LapsedCallerTable(TimeProvider time)
{
    private const int MaxRows = 1024;

    private static readonly TimeSpan s_persistence = TimeSpan.FromSeconds(30);

    /// <summary>How long a silent caller is remembered. gRPC clients pause for up to 144 seconds between attempts.</summary>
    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(3);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (CallerCertificateRegistry.Caller Caller, long First, long Last)> _rows = [];

    public void Add(CallerCertificateRegistry.Caller caller)
    {
        long now = time.GetTimestamp();
        lock (_lock)
        {
            if (_rows.TryGetValue($"{caller}", out (CallerCertificateRegistry.Caller, long First, long) row))
            {
                _rows[$"{caller}"] = (caller, row.First, now);
            }
            else if (_rows.Count < MaxRows)
            {
                _rows[$"{caller}"] = (caller, now, now);
            }
        }
    }

    /// <summary>Forgets a caller that has come back with a valid certificate.</summary>
    public void Remove(CallerCertificateRegistry.Caller caller)
    {
        lock (_lock)
        {
            _rows.Remove($"{caller}");
        }
    }

    public IReadOnlyList<CallerCertificateRegistry.Caller> List()
    {
        lock (_lock)
        {
            foreach ((string key, _) in _rows.Where(row => time.GetElapsedTime(row.Value.Last) > s_memory))
            {
                _rows.Remove(key);
            }

            return [.. _rows.Values.Where(row => time.GetElapsedTime(row.First, row.Last) >= s_persistence)
                .Select(row => row.Caller)];
        }
    }
}
