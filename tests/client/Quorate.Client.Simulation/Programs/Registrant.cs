using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A simulated client that keeps a key alive with an EtcdRegistration and updates the key's value. Sometimes it disposes the
/// registration and creates a new one.
/// </summary>
internal sealed class Registrant(Scene scene, string name) : ClientProgram(scene, name)
{
    /// <summary>
    /// The values that the registered key may have: the last value written successfully, and the values of later updates that
    /// returned an error but may have taken effect.
    /// </summary>
    private readonly List<string> _allowed = [];
    private EtcdRegistration? _registration;
    private int _values;

    private string Key => $"registered/{Name}";

    public override async Task RunAsync(CancellationToken stop)
    {
        try
        {
            await RepeatAsync(() => StepAsync(stop), 5, stop);
        }
        finally
        {
            await (_registration?.DisposeAsync() ?? default);
        }
    }

    public override Finding? Check()
    {
        string? value = History.Find(Key)?.Value.ToStringUtf8();
        return value is not null && _allowed.Contains(value) ? null
            : Compare(value, string.Join(" or ", _allowed), "a registration is wrong");
    }

    private async Task StepAsync(CancellationToken stop)
    {
        string value = $"value{++_values}";
        if (_registration is null)
        {
            _registration = await Client.RegisterAsync(Key, value, Scene.Plan.Ttl, stop);
        }
        else if (!World.HasFaults)
        {
            return;
        }
        else if (Random.Chance(0.1))
        {
            await _registration.DisposeAsync();
            _registration = null;
            _allowed.Clear();
            return;
        }
        else
        {
            _allowed.Add(value);
            await _registration.UpdateAsync(value, stop);
        }

        _allowed.Clear();
        _allowed.Add(value);
    }
}
