using System.Buffers;
using System.Diagnostics.Tracing;

namespace Quorate.Tests.Pooling;

/// <summary>Notices if any thread returns an array to a pool twice, after which the pool lends it to two users.</summary>
internal sealed class ArrayPoolAudit(ArrayPool<byte> pool) : EventListener
{
    private readonly int _pool = pool.GetHashCode();

    /// <summary>
    /// How many arrays are lent, by their hash code and length, which is all that the events say of them. The first event of an
    /// array may be its return, if it was rented before the audit began.
    /// </summary>
    private readonly Dictionary<(int Id, int Length), int> _lent = [];
    private readonly List<string> _faults = [];

    /// <summary>Describes each second return, with its stack trace.</summary>
    public string[] Faults
    {
        get
        {
            lock (_lent)
            {
                return [.. _faults];
            }
        }
    }

    protected override void OnEventSourceCreated(EventSource eventSource)
    {
        if (eventSource.Name == "System.Buffers.ArrayPoolEventSource")
        {
            EnableEvents(eventSource, EventLevel.Verbose);
        }
    }

    protected override void OnEventWritten(EventWrittenEventArgs eventData)
    {
        if (eventData is not { EventName: "BufferRented" or "BufferReturned", Payload: [int id, int length, int owner, ..] }
            || owner != _pool)
        {
            return;
        }

        lock (_lent)
        {
            bool isKnown = _lent.TryGetValue((id, length), out int lent), isRent = eventData.EventName == "BufferRented";
            _lent[(id, length)] = isRent ? lent + 1 : Math.Max(lent - 1, 0);
            if (!isRent && isKnown && lent == 0)
            {
                _faults.Add($"an array of {length} bytes was returned twice{Environment.NewLine}{Environment.StackTrace}");
            }
        }
    }
}
