using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;
using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A client program that gets its settings from the cluster. Its change handler parses one setting, and throws if the value is
/// malformed.
/// </summary>
internal sealed class ConfiguredProgram(Scene scene) : ClientProgram(scene, "configured")
{
    private IConfigurationRoot? _settings;
    private string? _notified;

    /// <summary>
    /// Reads the program's settings from the cluster. Blocks until they are loaded, as a real program does at startup.
    /// </summary>
    public async Task LoadAsync() => _settings = await World.RunBlockingAsync(
        new ConfigurationBuilder().AddEtcd("settings/", Client.Options).Build, TimeSpan.FromSeconds(1));

    public override async Task RunAsync(CancellationToken stop)
    {
        using IDisposable subscription = ChangeToken.OnChange(_settings!.GetReloadToken, () =>
        {
            _notified = _settings!["Port"];
            World.Write(Name, $"has the port {int.Parse(_notified ?? "0", CultureInfo.InvariantCulture)}");
        });
        await Task.Delay(Timeout.Infinite, stop);
    }

    public override Finding? Check() =>
        Compare(_notified, History.Find(Writer.Setting)?.Value.ToStringUtf8(), "the settings are no longer reloaded");
}
