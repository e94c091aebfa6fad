using Quorate.Client.Connections;
using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>A simulated application that calls the EtcdClient library and checks the results of its calls.</summary>
internal abstract class ClientProgram
{
    /// <param name="client">The client of another program; null for a new one.</param>
    protected ClientProgram(Scene scene, string name, EtcdClient? client = null)
    {
        (Scene, Name, Random) = (scene, name, scene.World.NewRandom());
        Client = client ?? new EtcdClient(scene.Network.Connect(name));
    }

    public string Name { get; }

    public EtcdClient Client { get; }

    protected Scene Scene { get; }

    protected World World => Scene.World;

    protected History History => Scene.Etcd.History;

    protected Random Random { get; }

    /// <summary>
    /// Runs the program until the token is cancelled. May then throw an <see cref="OperationCanceledException"/>.
    /// </summary>
    public abstract Task RunAsync(CancellationToken stop);

    /// <summary>Runs the program, and then disposes its client.</summary>
    public async Task RunUntilStoppedAsync(CancellationToken stop)
    {
        try
        {
            await RunAsync(stop);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // Cancellation is the normal way to stop a client program.
        }

        await Client.DisposeAsync();
    }

    /// <summary>
    /// Returns a description of a problem that this client program still has; null if it works normally. The simulation fails
    /// unless this method returns null within a time limit after fault injection has ended.
    /// </summary>
    public abstract Finding? Check();

    /// <summary>Calls <paramref name="step"/> in a loop, with pauses. An EtcdException does not end the loop.</summary>
    protected async Task RepeatAsync(Func<Task> step, double longestPause, CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await step();
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                World.Write(Name, $"fails: {error.Message}");
                World.Expect(error is not EtcdException etcd || !etcd.Is(ErrorTraits.TooLarge),
                    "small events exceed the receive limit", Name);
            }

            await World.SleepAsync(Random.Seconds(0.01, longestPause), stop);
        }
    }

    protected Finding? Compare(string? actual, string? expected, string rule) =>
        actual == expected ? null : new Finding(rule, $"{Name} has [{actual}] instead of [{expected}]");
}
