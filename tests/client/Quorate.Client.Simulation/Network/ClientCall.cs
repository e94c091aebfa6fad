using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Simulation.Core;
using Quorate.Simulation.Cluster;

namespace Quorate.Client.Simulation.Network;

/// <summary>The client's side of a simulated gRPC call. In each direction, messages arrive in the order of sending.</summary>
/// <param name="requestArrival">Chooses when a request that is sent now arrives.</param>
/// <param name="answerArrival">Chooses when a response that is sent now arrives; null if it is lost.</param>
internal sealed class ClientCall(World world, string name, Func<TimeSpan> requestArrival, Func<TimeSpan?> answerArrival)
{
    /// <summary>
    /// The delay between the last request of a call and the call's cancellation, as seen by the member. The delay lets the member
    /// propose the request before the cancellation arrives.
    /// </summary>
    private static readonly TimeSpan s_cancellationDelay = TimeSpan.FromMilliseconds(20);

    private readonly Queue<IMessage> _answers = new();
    private TaskCompletionSource? _waiting;
    private CancellationTokenRegistration _cancellation;
    private MemberCall? _member;
    private TimeSpan _lastRequest;
    private TimeSpan _lastAnswer;
    private Status? _end;

    public event Action? Ended;

    public RpcException? Error => _end is { } status ? new RpcException(status) : null;

    public void Start(Etcd etcd, Machine machine, CallOptions options)
    {
        _member = new MemberCall(world, etcd, machine, options.Headers?.GetValue("hasleader") == "true",
            answer => Return(() => _answers.Enqueue(Copy(answer))), status => Return(() => End(status, keepsAnswers: true)))
        {
            Token = options.Headers?.GetValue("token"),
        };
        if (options.Deadline is { } deadline)
        {
            world.Scheduler.After(deadline - world.Clock.GetUtcNow().UtcDateTime + TimeSpan.FromTicks(1),
                () => End(new Status(StatusCode.DeadlineExceeded, "")));
        }

        _cancellation = options.CancellationToken.Register(Cancel);
    }

    /// <summary>Sends a request. It arrives even if the call ends in the meantime.</summary>
    public void Send(IMessage request)
    {
        if (_end is null)
        {
            IMessage copy = Copy(request);
            Describe("sends", copy);
            _lastRequest = Later(_lastRequest, requestArrival());
            world.Scheduler.At(_lastRequest, () => _member!.Receive(copy));
        }
    }

    /// <exception cref="RpcException">The call has ended.</exception>
    public async Task<IMessage> ReceiveAsync()
    {
        while (_answers.Count == 0)
        {
            if (Error is { } error)
            {
                throw error;
            }

            _waiting = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            await _waiting.Task;
        }

        Describe("gets", _answers.Peek());
        return _answers.Dequeue();
    }

    public void Cancel() => End(new Status(StatusCode.Cancelled, "Call canceled by the client."));

    /// <param name="keepsAnswers">Whether the client can still read the responses that have already arrived.</param>
    public void End(Status status, bool keepsAnswers = false)
    {
        if (!keepsAnswers)
        {
            _answers.Clear();
        }

        if (_end is not null)
        {
            return;
        }

        if (status.StatusCode != StatusCode.OK)
        {
            world.Write(name, $"ends: {status.StatusCode} {status.Detail}");
        }

        _end = status;
        _cancellation.Unregister();
        _waiting?.TrySetResult();
        Ended?.Invoke();
        if (_member is { } member)
        {
            world.Scheduler.At(Later(_lastRequest, world.Now) + s_cancellationDelay, member.Dispose);
        }
    }

    private static TimeSpan Later(TimeSpan one, TimeSpan other) => one > other ? one : other;

    private static IMessage Copy(IMessage message) => message.Descriptor.Parser.ParseFrom(message.ToByteArray());

    private void Return(Action arrive)
    {
        if (_end is null && answerArrival() is { } arrival)
        {
            _lastAnswer = Later(_lastAnswer, arrival);
            world.Scheduler.At(_lastAnswer, () =>
            {
                if (_end is null)
                {
                    arrive();
                    _waiting?.TrySetResult();
                }
            });
        }
    }

    /// <summary>Writes a message to the trace. Does nothing if tracing is off, because formatting a message is slow.</summary>
    private void Describe(string verb, IMessage message)
    {
        if (world.Trace.IsWritten)
        {
            world.Write(name, $"{verb} {message}");
        }
    }
}
