using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.Extensions.Logging;
using Quorate.Client.Connections;
using Quorate.Client.Simulation.Core;
using Quorate.Simulation.Cluster;

namespace Quorate.Client.Simulation.Network;

/// <summary>The simulated connections between all client programs and all members.</summary>
internal sealed class ClientNetwork(World world, Plan plan, Etcd etcd)
{
    private readonly List<Link[]> _programs = [];

    /// <summary>For each simulated client application, its connections to the members.</summary>
    public IReadOnlyList<Link[]> Programs => _programs;

    /// <summary>How many of the first members the programs have as their endpoints.</summary>
    public int Listed { get; init; } = plan.Members;

    public IEnumerable<Link> Links => _programs.SelectMany(links => links);

    /// <summary>
    /// Creates a simulated connection from a client program to each member. Returns randomized client options that use these
    /// connections.
    /// </summary>
    /// <param name="isBalanced">Whether the only endpoint is a <see cref="Balancer"/>.</param>
    public EtcdClientOptions Connect(string program, bool isBalanced = false)
    {
        Random random = world.NewRandom();
        Link[] links = [.. Enumerable.Range(0, plan.Members)
            .Select(member => new Link(world, plan, etcd, program, member, random))];
        _programs.Add(links);
        string[] endpoints = [.. links.Take(Listed).Select(link => etcd.Machines[link.Member].ClientUrl)];
        random.Shuffle(endpoints);
        return new EtcdClientOptions
        {
            Endpoints = isBalanced ? endpoints[..1] : endpoints,
            Balancing = random.Pick(Balancing.RoundRobin, Balancing.RoundRobin, Balancing.Sticky),
            CallTimeout = TimeSpan.FromSeconds(random.Pick(2, 5, 5, 10)),
            WaitsForMember = random.Chance(0.25),
            NeverReadsBackwards = random.Chance(0.25),
            WatchBufferBytes = random.Pick(1, 6000, 1 << 20, 192 << 20),
            TimeProvider = world.Clock,
            Transport = new Transport(world, links, isBalanced ? [new Balancer(etcd, links, random)] : []),
            LoggerFactory = new TraceLogger(world, program),
        };
    }

    /// <summary>Ends all connections to a member's address. New ones lead to a member of the given cluster.</summary>
    public void HandOver(int member, Etcd successor) =>
        _programs.ForEach(links => links[member] = links[member].HandOver(successor));

    private sealed class Transport(World world, Link[] links, Interceptor[] balancers) : ICallTransport
    {
        public DateTime UtcNow => world.Clock.GetUtcNow().UtcDateTime;

        public CallInvoker Connect(EndpointAddress address) =>
            links[address.Uri.Port - Machine.FirstClientPort].Intercept(balancers);

        public CallInvoker Connect(EndpointAddress address, Action lost)
        {
            links[address.Uri.Port - Machine.FirstClientPort].Closed += lost;
            return Connect(address);
        }
    }

    /// <summary>Writes the log messages of an EtcdClient to the trace of the simulation.</summary>
    private sealed class TraceLogger(World world, string program) : ILoggerFactory, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => logLevel > LogLevel.Debug || world.Trace.IsWritten;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) =>
            world.Write(program, $"{logLevel}: {formatter(state, exception)} {exception?.Message}");

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
