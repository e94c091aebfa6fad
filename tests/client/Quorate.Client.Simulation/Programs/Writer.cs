using System.Globalization;
using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A simulated application that writes keys for the watchers, caches and configuration providers to observe. It checks that a
/// write succeeds after fault injection has ended.
/// </summary>
internal sealed class Writer(Scene scene) : ClientProgram(scene, "writer")
{
    public const string Prefix = "data/";
    public const string Setting = "settings/Port";

    private int _values;
    private bool _isDone;

    public static string AnyKey(Random random) => $"{Prefix}{random.Next(5)}";

    public override Task RunAsync(CancellationToken stop) => RepeatAsync(WriteAsync, Random.Pick(0.3, 2, 10), stop);

    public override Finding? Check() => _isDone ? null : new Finding("a write stays impossible", Name);

    private async Task WriteAsync()
    {
        string value = (++_values).ToString(CultureInfo.InvariantCulture);
        if (!World.HasFaults && !_isDone)
        {
            await Client.CommitAsync(new EtcdTransaction()
                .Then(Operation.Put(Setting, value), Operation.Put(AnyKey(Random), value)));
            _isDone = true;
        }
        else if (World.HasFaults)
        {
            await (Random.Next(5) switch
            {
                0 => Client.DeleteAsync(AnyKey(Random)),
                1 => Client.PutAsync(Setting, Scene.Plan.Has(Fault.MistypedSetting) && Random.Chance(0.3) ? "80a" : value),
                2 => (Task)Client.CommitAsync(new EtcdTransaction()
                    .Then([.. Enumerable.Range(0, 4).Select(key => Operation.Put($"{Prefix}{key}", value.PadRight(30, '.')))])),
                _ => Client.PutAsync(AnyKey(Random), value),
            });
        }
    }
}
