using System.Text;
using Quorate.Etcdctl;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;

namespace Quorate.Tools.Tests;

/// <summary>Runs etcdctl in the process of the tests. Tests that use it must be in the xUnit collection "console".</summary>
internal static class InProcessEtcdctl
{
    public static Task<(int Code, string Output, string Error)> RunAsync(string[] words, string input = "",
        bool asHex = false, params (string Name, string Value)[] environment) =>
        RunAsync(words, new MemoryStream(Encoding.UTF8.GetBytes(input)), asHex, environment);

    public static async Task<(int Code, string Output, string Error)> RunAsync(string[] words, Stream input,
        bool asHex = false, params (string Name, string Value)[] environment)
    {
        using var output = new MemoryStream();
        using var writer = new StreamWriter(output) { AutoFlush = true, NewLine = "\n" };
        using var error = new StringWriter { NewLine = "\n" };
        TextWriter realOutput = Console.Out, realError = Console.Error;
        (Stream realPrinter, Stream realInput) = (Printer.Output, Input.Source);
        try
        {
            Printer.Output = output;
            Input.Source = input;
            Console.SetOut(writer);
            Console.SetError(error);
            int code = await CtlProgram.RunAsync(words, WithPatience(words, environment));
            byte[] bytes = output.ToArray();
            return (code, asHex ? Convert.ToHexStringLower(bytes) : Encoding.UTF8.GetString(bytes), error.ToString());
        }
        finally
        {
            Console.SetOut(realOutput);
            Console.SetError(realError);
            (Printer.Output, Input.Source) = (realPrinter, realInput);
        }
    }

    /// <summary>Raises the timeouts that the test does not set, because a busy machine can exceed their defaults.</summary>
    public static Dictionary<string, string> WithPatience(string[] words, params (string Name, string Value)[] environment)
    {
        Dictionary<string, string> variables = environment.ToDictionary();
        foreach (string kind in (string[])["command", "dial"])
        {
            if (!words.Any(word => word.StartsWith($"--{kind}-timeout", StringComparison.Ordinal)))
            {
                variables.TryAdd($"ETCDCTL_{kind.ToUpperInvariant()}_TIMEOUT", "1m");
            }
        }

        return variables;
    }
}
