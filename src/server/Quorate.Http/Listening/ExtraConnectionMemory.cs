using Microsoft.AspNetCore.Connections;
using Quorate.Fairness;

namespace Quorate.Http.Listening;

/// <summary>
/// Counts the heap that one connection holds beyond the fixed amount for which it was accepted, until it is disposed. This memory
/// leaves less room for new connections, and makes the <see cref="ConnectionShedder"/> close this one sooner. Only the task that
/// serves the connection uses it.
/// </summary>
internal sealed class ExtraConnectionMemory(ConnectionContext connection) : IDisposable
{
    /// <summary>Only whole steps of this many bytes count, so that most calls change none of the shared counters.</summary>
    private const long Step = 1024;

    private readonly ConnectionLimit? _limit = connection.Features.Get<ConnectionLimit>();
    private long _counted;

    /// <inheritdoc cref="ConnectionLimit.IsCrowded"/>
    public bool IsCrowded => _limit is { IsCrowded: true };

    public void Set(long bytes)
    {
        long change = (bytes / Step * Step) - _counted;
        if (change != 0)
        {
            _counted += change;
            connection.Features.Get<ConnectionHeapBytes>()?.Add(change);
            _limit?.Memory.AddExtra(change);
        }
    }

    /// <summary>Like <see cref="Set"/>, but returns false if the connection must close, because its growth has no room.</summary>
    public bool TrySet(long bytes)
    {
        long before = _counted;
        Set(bytes);
        return _counted <= before || _limit?.CheckOverrun() != true;
    }

    public void Dispose() => Set(0);
}
