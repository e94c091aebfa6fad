using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Reads any flag by its name, for tests that go through many.</summary>
internal static class FlagsByName
{
    public static bool IsSet(this EtcdOptions options, string name) => options.Values.ContainsKey(name);

    public static string Text(this EtcdOptions options, string name) =>
        options.Values.GetValueOrDefault(name) ?? ServerFlags.ByName[name].Default;

    public static bool Boolean(this EtcdOptions options, string name) => FlagValueParser.ToBoolean(options.Text(name));

    public static long Integer(this EtcdOptions options, string name) =>
        FlagValueParser.ToInteger(ServerFlags.ByName[name].ToPlain(options.Text(name)));

    public static TimeSpan Duration(this EtcdOptions options, string name) => FlagValueParser.ToDuration(options.Text(name));

    public static IReadOnlyList<string> List(this EtcdOptions options, string name) => FlagValueParser.ToList(options.Text(name));
}
