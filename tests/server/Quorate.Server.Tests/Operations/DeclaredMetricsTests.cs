using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Quorate.Diagnostics.Metrics;
using Quorate.Replication;

namespace Quorate.Server.Tests.Operations;

/// <summary>
/// A metric that is never updated stays at zero, and an alert on it never fires. Many metrics count faults that are hard to
/// cause, so this test inspects the compiled code instead of running it.
/// </summary>
public sealed class DeclaredMetricsTests
{
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance
        | BindingFlags.Static | BindingFlags.DeclaredOnly;

    private static readonly Dictionary<short, OpCode> s_codes = typeof(OpCodes).GetFields()
        .Select(field => (OpCode)field.GetValue(null)!).ToDictionary(code => code.Value);

    [Fact]
    public void Every_declared_metric_is_updated_somewhere_in_the_code()
    {
        Type[] types = [.. ((string[])["Backup", "Http", "Proxy", "Replication", "Server"])
            .SelectMany(name => Assembly.Load($"Quorate.{name}").GetTypes())];
        ILookup<MemberInfo, MethodBase> users = types
            .SelectMany(type => type.GetMembers(Declared).OfType<MethodBase>())
            .SelectMany(method => UsedBy(method).Select(used => (Used: used, User: method)))
            .ToLookup(use => use.Used, use => use.User);
        MemberInfo[] metrics = [.. types.SelectMany(type => type.GetMembers(Declared)).Where(IsMetric)];

        Assert.Contains(typeof(RequestTimes).GetProperty(nameof(RequestTimes.FailedRanges))!.GetMethod, metrics);
        Assert.Empty(metrics.Where(metric => !IsFed(metric)).Select(metric => $"{metric.DeclaringType!.Name}.{metric.Name}"));

        bool IsFed(MemberInfo metric) => users[metric].Any(user => user != metric && (!IsMetric(user) || IsFed(user)));
    }

    /// <summary>
    /// Whether a field holds a metric, such as a Counter, or a method returns one. Public Count* methods of classes named
    /// *Metrics are treated as metrics too.
    /// </summary>
    private static bool IsMetric(MemberInfo member) => !member.DeclaringType!.IsDefined(typeof(CompilerGeneratedAttribute))
        && member switch
        {
            FieldInfo field => IsMetricType(field.FieldType),
            MethodInfo method => IsMetricType(method.ReturnType)
                || (method.DeclaringType!.Name.EndsWith("Metrics", StringComparison.Ordinal) && method.IsPublic
                    && method.Name.StartsWith("Count", StringComparison.Ordinal)),
            _ => false,
        };

    private static bool IsMetricType(Type type) =>
        type == typeof(Counter) || type == typeof(Gauge) || type == typeof(Histogram)
        || (type.IsGenericType && type.Name.StartsWith("LabeledFamily", StringComparison.Ordinal));

    /// <summary>
    /// Returns the fields that the given method reads and the methods that it calls. Skips reads and calls whose result is
    /// discarded, because such code only registers a metric and does not update it.
    /// </summary>
    private static IEnumerable<MemberInfo> UsedBy(MethodBase method)
    {
        byte[] body = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        for (int place = 0; place < body.Length;)
        {
            OpCode code = s_codes[body[place] == 0xfe ? (short)(0xfe00 | body[place + 1]) : body[place]];
            int operand = place + code.Size;
            place = operand + SizeOfOperand(code, body, operand);
            if ((code.OperandType == OperandType.InlineMethod || code == OpCodes.Ldfld || code == OpCodes.Ldsfld)
                && body.ElementAtOrDefault(place) != OpCodes.Pop.Value)
            {
                yield return method.Module.ResolveMember(BitConverter.ToInt32(body, operand),
                    method.DeclaringType!.GetGenericArguments(), method.IsGenericMethod ? method.GetGenericArguments() : null)!;
            }
        }
    }

    private static int SizeOfOperand(OpCode code, byte[] body, int operand) => code.OperandType switch
    {
        OperandType.InlineNone => 0,
        OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
        OperandType.InlineVar => 2,
        OperandType.InlineI8 or OperandType.InlineR => 8,
        OperandType.InlineSwitch => 4 + (4 * BitConverter.ToInt32(body, operand)),
        _ => 4,
    };
}
