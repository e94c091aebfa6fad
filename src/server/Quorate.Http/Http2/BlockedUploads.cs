using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Notices a client that cannot send its admitted requests because others wait. A proxy such as HAProxy stops reading from its
/// own client while one stream's window is closed. It answers a ping and still sends nothing, unlike a client that is distant or
/// suspended. Then the admitted requests give up their tickets, so that the next windows open.
/// </summary>
internal sealed class BlockedUploads(Lock gate, FrameBuffer writer, StreamTable streams, FrameSender sender, TimeProvider time)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(50);

    private ITimer? _timer;

    /// <summary>The incomplete requests whose window was open at the last progress, and their bytes at that time.</summary>
    private (Http2Stream Stream, long Received)[] _uploads = [];
    private Probe _probe;

    private enum Probe
    {
        None,
        Sent,
        Answered,

        /// <summary>The client has had a whole interval since its answer.</summary>
        Overdue,
    }

    /// <summary>Starts or stops the checks. The caller must hold the lock.</summary>
    public void Watch(bool hasWaitingCalls)
    {
        if (hasWaitingCalls)
        {
            _timer ??= time.CreateTimer(_ => Check(), null, s_interval, s_interval);
            return;
        }

        _timer?.Dispose();
        (_timer, _uploads) = (null, []);
    }

    public void ReceivePingAcknowledgement()
    {
        lock (gate)
        {
            _probe = _probe == Probe.Sent ? Probe.Answered : _probe;
        }
    }

    private static CallMemory MemoryOf(Http2Stream stream) => stream.Call?.Memory ?? stream;

    private static bool IsUploading(Http2Stream stream) =>
        !stream.HasEnded && MemoryOf(stream).Admission is { IsCompleted: true };

    private void Check()
    {
        lock (gate)
        {
            if (_uploads.Length == 0 || _uploads.Any(each => each.Stream.Received != each.Received || each.Stream.IsClosed))
            {
                _uploads = [.. streams.Open.Where(IsUploading).Select(stream => (stream, stream.Received))];
                _probe = Probe.None;
                return;
            }

            switch (_probe)
            {
                case Probe.None:
                    writer.WritePing(0);
                    _probe = Probe.Sent;
                    break;
                case Probe.Answered:
                    _probe = Probe.Overdue;
                    break;
                case Probe.Overdue:
                    Array.ForEach(_uploads, each => MemoryOf(each.Stream).ReturnTicket());
                    _uploads = [];
                    break;
            }
        }

        sender.Send();
    }
}
