using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client.Simulation.Core;
using Quorate.Simulation.Cluster;

namespace Quorate.Client.Simulation.Network;

/// <summary>The simulated connection from a client program to one member. Chooses the delay of each message.</summary>
internal sealed class Link(World world, Plan plan, Etcd etcd, string program, int member, Random random) : CallInvoker
{
    /// <summary>
    /// The longest delay of a message, in seconds. It is too short for gRPC's keepalive pings to close the connection.
    /// </summary>
    public const double LongestDelay = 15;

    private const double BurstRate = 0.7;

    private readonly List<ClientCall> _calls = [];

    public int Member => member;

    /// <summary>Raised when the host at this address is gone for good.</summary>
    public event Action? Closed;

    /// <summary>Until this time, no message passes.</summary>
    public TimeSpan SilentUntil { get; set; }

    public TimeSpan RefusedUntil { get; set; }

    /// <summary>
    /// Until this time, most messages are delayed or lost, because some bugs appear only after several network faults in a row.
    /// </summary>
    public TimeSpan BurstUntil { get; set; }

    /// <summary>Ends all open calls, as the loss of the connection does.</summary>
    public void Break()
    {
        foreach (ClientCall call in _calls.ToArray())
        {
            call.End(new Status(StatusCode.Unavailable, "connection reset", new IOException("connection reset")));
        }
    }

    /// <summary>Ends this link for good, and returns the one that leads to the same address from now on.</summary>
    public Link HandOver(Etcd successor)
    {
        RefusedUntil = TimeSpan.MaxValue;
        Break();
        Closed?.Invoke();
        return new Link(world, plan, successor, program, member, random);
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request)
    {
        ClientCall call = Open(method, options);
        call.Send((Google.Protobuf.IMessage)request);
        return new(ReceiveAsync(), Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => [], call.Cancel);

        async Task<TResponse> ReceiveAsync()
        {
            var response = (TResponse)await call.ReceiveAsync();
            call.End(Status.DefaultSuccess);
            return response;
        }
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        ClientCall call = Open(method, options);
        var streams = new CallStreams<TRequest, TResponse>(call);
        return new(streams, streams, Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => [], call.Cancel);
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        throw new NotSupportedException();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    private ClientCall Open(IMethod method, CallOptions options)
    {
        string name = $"{program} {method.Name} at {member}";
        bool losesAnswer = method.Type == MethodType.Unary && Hits(Fault.LostAnswers);
        var call = new ClientCall(world, name, () => ArrivalOf(name, Fault.LateRequests),
            () => losesAnswer ? null : ArrivalOf(name, Fault.LateAnswers));
        _calls.Add(call);
        call.Ended += () => _calls.Remove(call);
        Machine machine = etcd.Machines[member % etcd.Machines.Count];
        if (world.Now < RefusedUntil || machine is not { IsUp: true, Member.IsReady: true })
        {
            var refusal = new SocketException((int)SocketError.ConnectionRefused);
            call.End(new Status(StatusCode.Unavailable, "connection refused", refusal));
        }
        else
        {
            call.Start(etcd, machine, options);
        }

        return call;
    }

    private bool Hits(Fault fault) =>
        world.HasFaults && plan.Has(fault) && random.Chance(world.Now < BurstUntil ? BurstRate : plan.CallFaultRate);

    private TimeSpan ArrivalOf(string call, Fault delay)
    {
        TimeSpan time = random.Seconds(0.0002, 0.003);
        if (Hits(delay))
        {
            time = random.Seconds(0, random.Pick(1, LongestDelay, LongestDelay));
            world.Write(call, $"{delay}: {time.TotalSeconds:f3} s");
        }

        return world.Now + time > SilentUntil ? world.Now + time : SilentUntil;
    }
}
