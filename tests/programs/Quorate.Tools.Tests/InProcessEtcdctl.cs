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
            int code = await CtlProgram.RunAsync(words, environment.ToDictionary(each => each.Name, each => each.Value));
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
}
